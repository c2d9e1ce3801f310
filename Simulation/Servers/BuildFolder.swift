internal import RedlockPlatform

/// The folder of the running program. All programs and tests of a package are built into one folder.
package let buildFolder = executablePath.split(separator: "/", omittingEmptySubsequences: false).dropLast()
    .joined(separator: "/")
