#if MySQL
internal import CRedlockMariaDB
internal import RedlockPlatform

/// The client library of MariaDB, which is loaded at its first use.
enum LibMariaDB {
    nonisolated(unsafe) fileprivate static let loaded = load()

    /// Why the library cannot be used; nil if it can.
    static var failure: String? { unsafe loaded.failure }

    private static func load() -> (functions: redlock_libmariadb, failure: String?) {
        var functions = redlock_libmariadb()
        let failure = unsafe redlock_libmariadb_load(&functions).map {
            unsafe "\(String(cString: $0)); install libmariadb3"
        }
        keepOpenSSLAtExit()
        return (functions, failure)
    }
}

/// Its functions. Use them only if ``LibMariaDB/failure`` is nil.
var libmariadb: redlock_libmariadb { unsafe LibMariaDB.loaded.functions }
#endif
