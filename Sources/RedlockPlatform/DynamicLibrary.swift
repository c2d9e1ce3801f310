/// A system library that is loaded at run time; see CRedlockLinux/loader.h. Store it in a global constant, so that the
/// library is loaded on first use.
package struct DynamicLibrary<Functions>: @unchecked Sendable {
    package let functions: Functions
    /// The error message if the library could not be loaded; otherwise nil.
    package let failure: String?

    /// Loads the library by calling `load`, which fills in the function table or returns an error message.
    ///
    /// - Parameter package: The system package that the error message tells the user to install.
    package init(_ empty: Functions, package: String, load: (inout Functions) -> UnsafePointer<CChar>?) {
        var functions = empty
        failure = unsafe load(&functions).map { unsafe "\(String(cString: $0)); install \(package)" }
        self.functions = functions
    }
}
