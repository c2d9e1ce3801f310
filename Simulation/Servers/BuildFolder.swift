internal import RedlockPlatform

/// The path of the running executable; empty if the system does not provide it.
package let executablePath: String = {
    var path = [CChar](repeating: 0, count: 4_096)
    _ = unsafe readlink("/proc/self/exe", &path, path.count - 1)
    return String(decoding: path.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
}()

/// The folder of the running program. All programs and tests of a package are built into one folder.
package let buildFolder = executablePath.split(separator: "/", omittingEmptySubsequences: false).dropLast()
    .joined(separator: "/")
