import RedlockHost
import Testing

@testable import RedlockSimulation

@Suite("The page of the experiments")
struct ExperimentPageTests {
    private static func text() throws -> String {
        let parts = #filePath.split(separator: "/").dropLast(3)
        return try #require(Folder.text(of: "/" + parts.joined(separator: "/") + "/docs/internals/experiments.md"))
    }

    @Test("has a section for each experiment, and for nothing else")
    func marks() throws {
        #expect(try ExperimentPage(Self.text()).names == Experiment.all.map(\.name))
    }

    @Test("repeats the setting and the labels of each experiment", arguments: Experiment.all.map(\.name))
    func isUpToDate(name: String) throws {
        let experiment = try #require(Experiment.named(name))
        let text = try Self.text()
        let wanted = [experiment.setting] + experiment.points.map { "\n| \($0.label) |" }
        // Outside the expectation, which would print the whole page.
        let missing = wanted.filter { !text.contains($0) }
        #expect(missing.isEmpty, "redlock-sim experiment --all --seeds 300 --docs docs/internals makes it anew")
    }

    @Test("keeps the prose between the sections")
    func prose() throws {
        let before =
            "# Title\n\nOne.\n\n<!-- experiment ttl -->\nold\n<!-- end of ttl -->\n\nTwo, <!-- not a mark -->.\n"
        var page = try ExperimentPage(before)
        #expect(page.text == before)
        let result = ExperimentResult(try #require(Experiment.named("ttl")), seeds: 1)
        page.replace(result)
        let expected = before.replacing("old\n", with: "\n\(result.markdown)\n")
        #expect(page.text == expected)
        page.replace(result)
        #expect(page.text == expected, "a second time changes nothing")
    }

    @Test(
        "is refused when its marks are broken",
        arguments: [
            ("<!-- experiment ttl -->\n", "'ttl' of line 1 has no end"),
            ("\n<!-- end of ttl -->\n", "line 2: 'ttl' ends, and has not begun"),
            ("<!-- experiment luck -->\n", "line 1: there is no experiment 'luck'"),
            ("<!-- experiment ttl -->\n<!-- end of pause -->\n", "line 2: 'pause' ends, and has not begun"),
            (
                "<!-- experiment ttl -->\n<!-- experiment pause -->\n",
                "line 2: 'pause' begins, and 'ttl' of line 1 has no end: \"<!-- end of ttl -->\""
            ),
            (
                "<!-- experiment ttl -->\n<!-- end of ttl -->\n<!-- experiment ttl -->\n",
                "line 3: 'ttl' is there twice"
            ),
        ])
    func broken(text: String, message: String) throws {
        let error = #expect(throws: ExperimentPage.Mistake.self) { try ExperimentPage(text) }
        #expect(error?.description == message)
    }
}
