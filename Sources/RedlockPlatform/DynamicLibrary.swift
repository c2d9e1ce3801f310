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
    }
}
