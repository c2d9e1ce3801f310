import RedlockHost

/// The files of this repository, for tests of their contents.
enum TextFile {
    private static let root = #filePath.split(separator: "/").dropLast(4).reduce("") { $0 + "/" + $1 }

    static func path(of file: String) -> String { "\(root)/\(file)" }

    /// The pages and the Swift files of a folder, without its subfolders; none if the folder does not exist.
    static func names(in folder: String) -> [String] {
        (Folder.names(in: "\(root)/\(folder)") ?? []).filter { $0.hasSuffix(".md") || $0.hasSuffix(".swift") }
            .map { "\(folder)/\($0)" }
    }

    static func lines(of file: String) -> [String] {
        (Folder.text(of: "\(root)/\(file)") ?? "").split(separator: "\n", omittingEmptySubsequences: false)
            .map(String.init)
    }
}
