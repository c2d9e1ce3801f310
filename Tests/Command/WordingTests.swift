import RedlockIO
import RedlockRedis
import Testing

@testable import RedlockAdmin

@Suite("Wording for one node and for several")
struct WordingTests {
    @Test("Alternatives are in braces; text from a server is inserted unchanged")
    func alternatives() {
        let answer = "{a|b} | {"
        let words: Wording = "{it refuses|they refuse} a key (\(answer)) in {its|their} log"
        #expect(words.text(about: 1) == "it refuses a key ({a|b} | {) in its log")
        #expect(words.text(about: 2) == "they refuse a key ({a|b} | {) in their log")
        #expect(words.text(about: 0) == words.one)
        let plain: Wording = "plain"
        #expect(plain.one == "plain" && plain.several == "plain")
        let sum: Wording = "{it|they}: " + words
        #expect(sum.several == "they: they refuse a key ({a|b} | {) in their log")
    }

    @Test("Every finding about one node has wording for several nodes, without singular words")
    func plural() {
        let failures: [ProbeFailure] = [
            .connection(.name("?")), .lookUpTimedOut, .connection(.refused), .connection(.unreachable("?")),
            .connection(.connectTimedOut), .connection(.answerTimedOut), .connection(.ended("?")),
            .connection(.notRedis("?")), .turnedAway("?"), .signIn("?"), .database("?"),
        ]
        let findings =
            failures.map { NodeFindings.unreachable($0, Expectations()) }
            + FindingTests.cases.flatMap { $0.answers.findings() }
        #expect(Set(findings.map(\.code)).count > 25)
        for finding in findings {
            let text = [finding.texts.seen, finding.texts.risk, finding.texts.change].map(\.several).joined(
                separator: " ")
            // Phrases that are not about the nodes.
            let others = [
                "(it is loading its data)"
            ]
            let words = others.reduce(text) { $0.replacing($1, with: "") }
                .split { !$0.isLetter }.map { $0.lowercased() }
            #expect(!words.contains("it") && !words.contains("its"), "\(text)")
            #expect(!text.contains("{") && !text.contains("}"))
        }
    }
}
