internal import RedlockPlatform

/// Helpers that list and create folders, and read files.
package enum Folder {
    /// Returns the sorted names of a folder's entries; nil if the folder cannot be read.
    package static func names(in path: String) -> [String]? {
        guard let directory = unsafe opendir(path) else { return nil }
        defer { unsafe closedir(directory) }
        var names: [String] = []
        while let entry = unsafe readdir(directory) {
            let name = unsafe withUnsafeBytes(of: entry.pointee.d_name) {
                unsafe String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
            }
            if name != ".", name != ".." { names.append(name) }
        }
        return names.sorted()
    }

    /// The folder for temporary files: `TMPDIR`, or `/tmp` if that variable is not set.
    package static var temporary: String {
        environmentVariable("TMPDIR") ?? "/tmp"
    }

    /// Creates a new folder and returns its path. Returns nil if that fails, with the reason in `errno`.
    ///
    /// - Parameter prefix: The beginning of the folder's name.
    package static func makeTemporary(_ prefix: String, in parent: String = temporary) -> String? {
        var template = Array("\(parent)/\(prefix)-XXXXXX".utf8CString)
        return unsafe mkdtemp(&template).map { unsafe String(cString: $0) }
    }

    /// The whole content of a file; nil if it cannot be read.
    package static func text(of path: String) -> String? { textOfFile(at: path) }
}
