import FoundationEssentials
import RedlockCommandSupport
import RedlockPlatform
import RedlockText

extension Arguments {
    /// Checks that all output paths are writable, so that a wrong path is reported before hours of work and not after.
    func checkOutputs() throws(UsageError) {
        for option in declared {
            for path in values(option.name) {
                let problem: String? =
                    switch option.value {
                    case .output: Self.problem(withFile: path)
                    case .outputFolder: Self.problem(withFolder: path)
                    default: nil
                    }
                if let problem { throw UsageError("--\(option.name) cannot be written: \(problem)") }
            }
        }
    }

    private static func problem(withFile path: String) -> String? {
        guard !path.isEmpty else { return "the path is empty" }
        if FileManager.default.fileExists(atPath: path + "/.") { return "\(path.printable) is a directory" }
        if FileManager.default.fileExists(atPath: path) { return problem(accessing: path, mode: W_OK) }
        return problem(withFolder: path.lastIndex(of: "/").map { String(path[...$0]) } ?? ".")
    }

    private static func problem(withFolder path: String) -> String? {
        guard !path.isEmpty, FileManager.default.fileExists(atPath: path + "/.") else {
            return "no such directory: \(path.printable)"
        }
        return problem(accessing: path, mode: W_OK | X_OK)
    }

    private static func problem(accessing path: String, mode: Int32) -> String? {
        unsafe access(path, mode) == 0 ? nil : "\(path.printable): \(describeError(errno))"
    }
}
