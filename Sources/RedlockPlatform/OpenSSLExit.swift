/// Keeps OpenSSL from freeing its state when the process ends. A thread that is connecting then would crash.
///
/// Call it after loading a library that may bring OpenSSL along. It has no effect if the program has used OpenSSL before.
package func keepOpenSSLAtExit() {
    guard let library = unsafe dlopen("libcrypto.so.3", RTLD_LAZY | RTLD_NOLOAD),
        let symbol = unsafe dlsym(library, "OPENSSL_init_crypto")
    else { return }
    let initialize = unsafe unsafeBitCast(symbol, to: (@convention(c) (UInt64, UnsafeRawPointer?) -> Int32).self)
    // OPENSSL_INIT_NO_ATEXIT
    _ = initialize(0x0008_0000, nil)
}
