#if canImport(Darwin)
internal import MachO
#endif

/// The path of the running executable; empty if the system does not provide it.
package let executablePath: String = {
    var path = [CChar](repeating: 0, count: 4_096)
    #if canImport(Darwin)
    var size = UInt32(path.count)
    _ = unsafe _NSGetExecutablePath(&path, &size)
    #else
    _ = unsafe readlink("/proc/self/exe", &path, path.count - 1)
    #endif
    return String(decoding: path.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
}()
