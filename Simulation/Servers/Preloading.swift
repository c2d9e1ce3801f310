internal import RedlockPlatform

/// The words before a program's name that start it with a preloaded library. More variables may follow them.
///
/// The loader splits LD_PRELOAD at spaces, so the library's folder goes into the search path.
package func preloading(_ path: String) -> [String] {
    let name = path.split(separator: "/").last ?? ""
    let folders = [String(path.dropLast(name.count)), environmentVariable("LD_LIBRARY_PATH")].compactMap { $0 }
    return ["env", "LD_LIBRARY_PATH=\(folders.joined(separator: ":"))", "LD_PRELOAD=\(name)"]
}
