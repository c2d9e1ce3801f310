// Every other module gets the C library by `import RedlockPlatform`.
//
// `canImport(Glibc) && !PORTABLE` chooses the calls that only Linux has. The other branches use POSIX, and
// `make test-portable` runs them on Linux. No test has run a branch for Darwin or Musl.
//
// What a lock cycle calls is public and inlinable, so that it costs no call into this module.
#if canImport(Darwin)
@_exported public import Darwin
#elseif canImport(Musl)
@_exported public import Musl
#else
@_exported public import Glibc
#endif

/// Fills at most 256 bytes with random numbers of the operating system. Returns false if that fails.
@inlinable
public func fillRandomly(_ bytes: UnsafeMutableRawPointer, count: Int) -> Bool {
    #if canImport(Darwin)
    unsafe arc4random_buf(bytes, count)
    return true
    #else
    return unsafe getentropy(bytes, count) == 0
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
