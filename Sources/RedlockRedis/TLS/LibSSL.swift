#if TLS
internal import CRedlockOpenSSL
internal import RedlockIO
internal import RedlockPlatform

let libsslLibrary = unsafe DynamicLibrary(redlock_libssl(), package: InstallAdvice.openSSLPackage) {
    unsafe redlock_libssl_load(&$0)
}

/// The dynamically loaded functions of libssl. Use them only if `libsslLibrary.failure` is nil.
var libssl: redlock_libssl { libsslLibrary.functions }
#endif
