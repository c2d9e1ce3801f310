import RedlockCommandSupport
import RedlockPlatform

extension Arguments {
    /// Checks that all output paths are writable. Runs before the work begins, because the output is written only at
    /// the end.
    func checkOutputs() throws(UsageError) {
        for option in declared {
            for path in values(option.name) {
                let problem =
                    switch option.value {
                    case .output: OutputPath.problem(withFile: path)
                    case .outputFolder: OutputPath.problem(withFolder: path)
                    default: nil as String?
                    }
                if let problem { throw UsageError("--\(option.name) cannot be written: \(problem)") }
            }
        }
    }
}

/// Checks whether an output path is writable, so that a wrong path is reported before hours of work rather than after.
private enum OutputPath {
    /// Returns the reason why a file cannot be written at `path`; nil if it can.
    static func problem(withFile path: String) -> String? {
        guard !path.isEmpty else { return "the path is empty" }
        if isFolder(path) { return "\(path.printable) is a directory" }
        if unsafe access(path, F_OK) == 0 { return problem(accessing: path, mode: W_OK) }
        let name = path.split(separator: "/", omittingEmptySubsequences: false).last ?? ""
        let parent = String(path.dropLast(name.count))
        return problem(withFolder: parent.isEmpty ? "." : parent)
    }

    static func problem(withFolder path: String) -> String? {
        guard isFolder(path) else { return "no such directory: \(path.printable)" }
        return problem(accessing: path, mode: W_OK | X_OK)
    }

    private static func problem(accessing path: String, mode: Int32) -> String? {
        unsafe access(path, mode) == 0 ? nil : "\(path.printable): \(describeError(errno))"
    }

    private static func isFolder(_ path: String) -> Bool {
        var status = stat()
        return unsafe stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFDIR
    }
}
