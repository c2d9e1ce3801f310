#if PostgreSQL
internal import CRedlockPostgreSQL
internal import RedlockPlatform

/// The client library of PostgreSQL, which is loaded at its first use.
enum LibPQ {
    fileprivate static let loaded = load()

    /// Why the library cannot be used; nil if it can.
    static var failure: String? { loaded.failure }

    private static func load() -> (functions: redlock_libpq, failure: String?) {
        var functions = redlock_libpq()
        let failure = unsafe redlock_libpq_load(&functions).map {
            unsafe "\(String(cString: $0)); install libpq5, version 14 or later"
        }
        keepOpenSSLAtExit()
        return (functions, failure)
    }
}

/// Its functions. Use them only if ``LibPQ/failure`` is nil.
var libpq: redlock_libpq { LibPQ.loaded.functions }
#endif
