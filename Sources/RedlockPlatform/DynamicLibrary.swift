/// A system library that is loaded at run time; see CRedlockLinux/loader.h. As a global constant, it is loaded at its first use.
package struct DynamicLibrary<Functions>: @unchecked Sendable {
    package let functions: Functions
    /// Why the library cannot be used; nil if it can.
    package let failure: String?

    /// - Parameter package: What to install if the library is missing.
    package init(_ empty: Functions, package: String, load: (inout Functions) -> UnsafePointer<CChar>?) {
        var functions = empty
        failure = unsafe load(&functions).map { unsafe "\(String(cString: $0)); install \(package)" }
        self.functions = functions
        keepOpenSSLAtExit()
    }
}

/// Keeps OpenSSL from freeing its state when the process ends. A thread that is connecting then would crash.
///
/// Each of the libraries may bring OpenSSL along. This has no effect if the program has used OpenSSL before.
private func keepOpenSSLAtExit() {
    guard let library = unsafe dlopen("libcrypto.so.3", RTLD_LAZY | RTLD_NOLOAD),
        let symbol = unsafe dlsym(library, "OPENSSL_init_crypto")
    else { return }
    let initialize = unsafe unsafeBitCast(symbol, to: (@convention(c) (UInt64, UnsafeRawPointer?) -> Int32).self)
    // OPENSSL_INIT_NO_ATEXIT
    _ = initialize(0x0008_0000, nil)
}
