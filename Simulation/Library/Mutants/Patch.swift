/// Text that a mutant inserts into a source file of the library. The format is described at the top of the file
/// ``path``.
///
/// A patch only inserts code, and the inserted code has no effect unless its mutant is active. So all patches fit into
/// one copy of the library and one build.
package struct Patch: Sendable {
    package static let path = "Simulation/mutants.txt"

    package struct Misfit: Error, CustomStringConvertible {
        package let description: String
    }

    package let mutant: String
    /// The name of the file, without its folders.
    package let file: String
    /// The text of the file and the inserted text, in turn.
    private let pieces: [Substring]

    package static func all(in text: String) -> [Patch] {
        var heading: [Substring] = []
        return text.split(separator: "\n").compactMap { line in
            guard line.hasPrefix(" ") else {
                heading = line.split(separator: " ")
                return nil
            }
            let pieces = line.split(omittingEmptySubsequences: false) { $0 == "⟦" || $0 == "⟧" }
            return Patch(mutant: String(heading.first ?? ""), file: String(heading.last ?? ""), pieces: pieces)
        }
    }

    /// Returns the text of a file with these patches. What goes to one place keeps the order of the patches.
    package static func apply(_ patches: [Patch], to text: String) throws(Misfit) -> String {
        var bytes = [UInt8](text.utf8)
        var insertions: [(offset: Int, text: String)] = []
        for patch in patches { insertions += try patch.insertions(into: bytes) }
        for (offset, text) in insertions.sorted(by: { $0.offset < $1.offset }).reversed() {
            bytes.insert(contentsOf: text.utf8, at: offset)
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    private func insertions(into bytes: [UInt8]) throws(Misfit) -> [(offset: Int, text: String)] {
        let space = UInt8(ascii: " ")
        let visible = bytes.indices.filter { bytes[$0] > space }
        let excerpt = stride(from: 0, to: pieces.count, by: 2).map { pieces[$0].utf8.filter { $0 > space } }
        let matches = visible.map { bytes[$0] }.ranges(of: excerpt.flatMap(\.self))
        guard matches.count == 1 else {
            throw Misfit(description: "\(Self.path): an excerpt of \(mutant) occurs \(matches.count) times in \(file)")
        }
        var next = matches[0].lowerBound
        return stride(from: 1, to: pieces.count, by: 2).map { index in
            next += excerpt[index / 2].count
            // The text touches the code that it touches in the patch.
            let isAppended = pieces[index - 1].last.map { $0 != " " } ?? false
            let text = String(pieces[index].replacing("MUTANT", with: "isMutant(\"\(mutant)\")"))
            return (isAppended ? visible[next - 1] + 1 : visible[next], text)
        }
    }
}
