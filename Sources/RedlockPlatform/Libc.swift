// Every other module gets the C library by `import RedlockPlatform`.
//
// `canImport(Glibc) && !PORTABLE` chooses the calls that only Linux has. The other branches use POSIX, and
// `make test-portable` runs them on Linux. No test has run a branch for Darwin.
//
// What a lock cycle calls is public and inlinable, so that it costs no call into this module.
#if canImport(Darwin)
@_exported public import Darwin
#else
@_exported public import Glibc
#endif

/// The system's message for an error number.
package func describeError(_ number: Int32) -> String {
    unsafe withUnsafeTemporaryAllocation(of: CChar.self, capacity: 128) { buffer in
        // This is the POSIX variant: it is thread-safe, fills the buffer and returns a status.
        unsafe strerror_r(number, buffer.baseAddress!, buffer.count) == 0
            ? unsafe String(cString: buffer.baseAddress!) : "error \(number)"
    }
}

/// The value of an environment variable; nil if it is not set. Bytes that are not UTF-8 are replaced.
package func environmentVariable(_ name: String) -> String? {
    unsafe getenv(name).map { unsafe String(cString: $0) }
}

/// Fills a buffer of 1 to 256 bytes from the system's secure random generator. Returns false if that fails.
package func fillWithRandomBytes(_ buffer: UnsafeMutableRawBufferPointer) -> Bool {
    #if canImport(Darwin)
    unsafe arc4random_buf(buffer.baseAddress, buffer.count)
    return true
    #else
    return unsafe getentropy(buffer.baseAddress, buffer.count) == 0
    #endif
}

extension stat {
    /// When the file's content was last changed.
    package var modified: timespec {
        #if canImport(Darwin)
        st_mtimespec
        #else
        st_mtim
        #endif
    }
}
