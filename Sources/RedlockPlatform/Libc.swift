// This module re-exports the C library, so all other modules get it with `import RedlockPlatform`.
//
// The condition `canImport(Glibc) && !PORTABLE` selects Linux-only calls. The other branches use POSIX, and
// `make test-portable` runs them on Linux. No test has run the Darwin branches.
//
// Functions on the hot path of acquiring and releasing a lock are public and inlinable, to avoid cross-module calls.
#if canImport(Darwin)
@_exported public import Darwin
#else
@_exported public import Glibc
#endif

/// Whether this is a build for macOS.
package var isMacOS: Bool {
    #if canImport(Darwin)
    true
    #else
    false
    #endif
}

/// The system's message for an error number.
package func describeError(_ number: Int32) -> String {
    unsafe withUnsafeTemporaryAllocation(of: CChar.self, capacity: 128) { buffer in
        // Swift imports the POSIX variant of `strerror_r`, which is thread-safe, fills the buffer and returns a status.
        unsafe strerror_r(number, buffer.baseAddress!, buffer.count) == 0
            ? unsafe String(cString: buffer.baseAddress!) : "error \(number)"
    }
}

/// Returns the value of an environment variable, or nil if it is not set. Invalid UTF-8 becomes replacement characters.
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
    package var modified: timespec {
        #if canImport(Darwin)
        st_mtimespec
        #else
        st_mtim
        #endif
    }
}
