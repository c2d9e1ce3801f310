/// Installation advice for error messages. Names Homebrew packages on macOS, and Debian packages elsewhere.
package enum InstallAdvice {
    #if canImport(Darwin)
    package static let openSSLPackage = "openssl@3 with Homebrew"
    package static let unknownTimeZone = "write a name such as Europe/Berlin"
    package static let enableTLS = enable(trait: "TLS", package: openSSLPackage, command: "swift build --traits TLS")

    package static func enableStore(trait: String, debianPackage: String) -> String {
        "the package trait \(trait) is not supported on macOS, so use Redis nodes or build on Linux"
    }
    #else
    package static let openSSLPackage = "libssl3"
    package static let unknownTimeZone = "write a name such as Europe/Berlin, and install tzdata"
    package static let enableTLS = enable(trait: "TLS", package: "libssl-dev", command: "make redlock TRAITS=TLS")

    package static func enableStore(trait: String, debianPackage: String) -> String {
        enable(trait: trait, package: debianPackage, command: "make redlock TRAITS=\(trait)")
    }
    #endif

    /// Returns instructions for enabling a package trait, both in the library and in the command-line tool.
    private static func enable(trait: String, package: String, command: String) -> String {
        "install \(package) and enable the package trait \(trait): add `traits: [\"\(trait)\"]` to the `.package(…)` of "
            + "redlock in your Package.swift, or build the command with `\(command)`"
    }
}
