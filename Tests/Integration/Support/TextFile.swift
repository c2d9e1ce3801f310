import RedlockPlatform
import RedlockTestSupport

/// The files of this repository, for tests of their contents.
enum TextFile {
    static func path(of file: String) -> String { "\(repositoryRoot)/\(file)" }

    /// The pages and the Swift files of a folder, without its subfolders; none if the folder does not exist.
    static func names(in folder: String) -> [String] {
        (Files.names(in: "\(repositoryRoot)/\(folder)") ?? []).filter { $0.hasSuffix(".md") || $0.hasSuffix(".swift") }
            .map { "\(folder)/\($0)" }
    }

    static func lines(of file: String) -> [String] {
        (Files.text(of: "\(repositoryRoot)/\(file)") ?? "").split(separator: "\n", omittingEmptySubsequences: false)
            .map(String.init)
    }
}
