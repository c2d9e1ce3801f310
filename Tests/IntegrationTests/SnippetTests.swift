import Testing

/// All code in the documentation compiles: each block of Swift is also, apart from indentation, in a file of
/// Tests/IntegrationTests/Recipes, or in the service of docs/examples, which `.ci/service` builds.
@Suite("Code in the documentation")
struct SnippetTests {
    /// The sources of code blocks: the pages, and the comments of the public API.
    private static let pages =
        ["README.md", "CONTRIBUTING.md"] + TextFile.names(in: "docs")
        + TextFile.names(in: "Sources/Redlock/Redlock.docc")
        + (TextFile.names(in: "Sources/Redlock") + TextFile.names(in: "Sources/RedlockTesting"))
        .filter { $0.hasSuffix(".swift") }

    @Test("compiles", arguments: pages)
    func compiles(_ page: String) throws {
        let sources = ["Tests/IntegrationTests/Recipes", "docs/examples/service/Sources/Reporter"]
            .flatMap(TextFile.names).map { TextFile.lines(of: $0) }
        for block in Self.blocks(of: page) {
            let isThere = sources.contains { Self.contains($0, block) }
            #expect(
                isThere,
                "no compiled file has this from \(page):\n\(block.joined(separator: "\n"))")
        }
    }

    @Test("is found in every kind of page")
    func isNotVacuous() {
        #expect(Self.blocks(of: "README.md").count >= 2)
        #expect(Self.blocks(of: "docs/library.md").count >= 6)
        #expect(Self.blocks(of: "docs/recipes.md").count >= 4)
        #expect(Self.blocks(of: "Sources/Redlock/Redlock.swift").count >= 1)
        #expect(Self.blocks(of: "Sources/Redlock/Redlock.docc/WhatToRelyOn.md").count >= 2)
    }

    @Test("has each public name in docs/api.md")
    func wholeAPI() {
        func words(_ line: String) -> [Substring] { line.split { !$0.isLetter && !$0.isNumber } }
        let keywords: Set<Substring> = [
            "func", "var", "let", "struct", "class", "enum", "protocol", "typealias", "case",
        ]
        let names = Self.pages.filter { $0.hasSuffix(".swift") }.flatMap { TextFile.lines(of: $0) }.map(words)
            .filter { $0.first == "public" && $0.dropFirst().first != "import" }
            .compactMap { $0.drop { !keywords.contains($0) }.dropFirst().first }
        #expect(names.count > 200)
        // The requirements of standard protocols need no example. `==` is no word, so its first parameter is found.
        let standard: Set<Substring> = ["rawValue", "hash", "one", "encode", "startIndex", "endIndex", "customMirror"]
        let shown = Self.blocks(of: "docs/api.md").joined().map {
            $0.split(separator: "//", omittingEmptySubsequences: false).first ?? ""
        }
        .flatMap { words(String($0)) }
        let missing = Set(names).subtracting(standard).subtracting(shown)
        #expect(missing.isEmpty, "add them to docs/api.md")
    }

    @Test("is compared line by line, regardless of indentation")
    func comparison() {
        let source = ["func f() {", "    a()", "    if b {", "        c()", "    }", "}"]
        #expect(Self.contains(source, ["a()", "if b {", "    c()", "}"]))
        #expect(Self.contains(source, source))
        #expect(!Self.contains(source, ["a()", "if b {", "c()", "}"]))
        #expect(!Self.contains(source, ["a()", "c()"]))
    }

    @Test("has the alert rules that promtool checks")
    func alertRules() {
        let file = TextFile.lines(of: "docs/examples/service/monitoring/alerts.yml")
        #expect(file.count > 60)
        // The file ends with a line break.
        #expect(Self.blocks(of: "docs/operations.md", "yaml").contains(Array(file.dropLast())))
    }

    // MARK: Finding blocks

    /// The fenced blocks of a language, without the imports of Swift. A block below a line with "not compiled" is left
    /// out: a manifest.
    private static func blocks(of page: String, _ language: String = "swift") -> [[String]] {
        let isSource = page.hasSuffix(".swift")
        var blocks: [[String]] = []
        var block: [String]?
        var previous = ""
        for line in TextFile.lines(of: page) {
            let comment = String(line.drop { $0 == " " })
            guard !isSource || comment.hasPrefix("///") else { continue }
            let text = isSource ? String(comment.dropFirst(comment.hasPrefix("/// ") ? 4 : 3)) : line
            if let found = block {
                if text == "```" {
                    blocks.append(found)
                    block = nil
                } else if !text.hasPrefix("import "), !found.isEmpty || !text.isEmpty {
                    block = found + [text]
                }
            } else if text == "```\(language)", !previous.contains("not compiled") {
                block = []
            }
            previous = text.isEmpty ? previous : text
        }
        return blocks
    }

    private static func contains(_ source: [String], _ block: [String]) -> Bool {
        guard let first = block.first else { return false }
        return source.indices.contains { start in
            guard source[start].hasSuffix(first), start + block.count <= source.count else { return false }
            let margin = source[start].dropLast(first.count)
            guard margin.allSatisfy({ $0 == " " }) else { return false }
            return zip(source[start...], block).allSatisfy { $0 == ($1.isEmpty ? "" : margin + $1) }
        }
    }
}
