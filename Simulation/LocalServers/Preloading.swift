internal import RedlockPlatform

/// Returns the command-line prefix (`env` and variables) that starts a program with a preloaded library. The caller may
/// append more variables.
///
/// The loader splits LD_PRELOAD at spaces, so LD_PRELOAD has only the file name, and the folder is added to
/// LD_LIBRARY_PATH.
package func preloading(_ path: String) -> [String] {
    let name = path.split(separator: "/").last ?? ""
    let folders = [String(path.dropLast(name.count)), environmentVariable("LD_LIBRARY_PATH")].compactMap { $0 }
    return ["env", "LD_LIBRARY_PATH=\(folders.joined(separator: ":"))", "LD_PRELOAD=\(name)"]
}
