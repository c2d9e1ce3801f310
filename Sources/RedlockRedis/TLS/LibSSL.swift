#if TLS
internal import CRedlockOpenSSL
internal import RedlockPlatform

/// OpenSSL, which is loaded at its first use.
enum LibSSL {
    fileprivate static let loaded = load()

    /// Why the library cannot be used; nil if it can.
    static var failure: String? { loaded.failure }

    private static func load() -> (functions: redlock_libssl, failure: String?) {
        var functions = redlock_libssl()
        let failure = unsafe redlock_libssl_load(&functions).map { unsafe "\(String(cString: $0)); install libssl3" }
        keepOpenSSLAtExit()
        return (functions, failure)
    }
}

/// Its functions. Use them only if ``LibSSL/failure`` is nil.
var libssl: redlock_libssl { LibSSL.loaded.functions }
#endif
