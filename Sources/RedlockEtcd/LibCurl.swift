#if Etcd
internal import CRedlockCurl
internal import RedlockPlatform

/// libcurl, which is loaded at its first use.
enum LibCurl {
    nonisolated(unsafe) fileprivate static let loaded = load()

    /// Why the library cannot be used; nil if it can.
    static var failure: String? { unsafe loaded.failure }

    private static func load() -> (functions: redlock_libcurl, failure: String?) {
        var functions = redlock_libcurl()
        let failure = unsafe redlock_libcurl_load(&functions).map {
            unsafe "\(String(cString: $0)); install libcurl4, version 7.88 or later"
        }
        keepOpenSSLAtExit()
        return (functions, failure)
    }
}

/// Its functions. Use them only if ``LibCurl/failure`` is nil.
var libcurl: redlock_libcurl { unsafe LibCurl.loaded.functions }
#endif
