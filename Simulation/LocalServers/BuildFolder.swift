internal import RedlockPlatform

/// The path of the running executable; empty if the system does not provide it.
package let executablePath = Files.destination(ofLink: "/proc/self/exe") ?? ""

/// The folder of the running program. All programs and tests of a package are built into one folder.
package let buildFolder = executablePath.split(separator: "/", omittingEmptySubsequences: false).dropLast()
    .joined(separator: "/")
