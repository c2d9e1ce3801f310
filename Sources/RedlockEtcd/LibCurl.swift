#if Etcd
internal import CRedlockCurl
internal import RedlockPlatform

let libcurlLibrary = unsafe DynamicLibrary(redlock_libcurl(), package: "libcurl4, version 7.88 or later") {
    unsafe redlock_libcurl_load(&$0)
}

/// The functions of libcurl. Call them only if `libcurlLibrary.failure` is nil.
var libcurl: redlock_libcurl { libcurlLibrary.functions }
#endif
