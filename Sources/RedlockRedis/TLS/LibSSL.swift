#if TLS
internal import CRedlockOpenSSL
internal import RedlockPlatform

let libsslLibrary = unsafe DynamicLibrary(redlock_libssl(), package: InstallAdvice.openSSLPackage) {
    unsafe redlock_libssl_load(&$0)
}

/// The functions of libssl. Use them only if the library has no failure.
var libssl: redlock_libssl { libsslLibrary.functions }
#endif
