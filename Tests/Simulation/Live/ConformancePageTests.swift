import RedlockJSON
import RedlockTestSupport
import Testing

@testable import RedlockLive
@testable import RedlockSimulation
@testable import RedlockSimulationTests

@Suite("The pages of a check", .throttled(.computation))
struct ConformancePageTests {
    /// The files of a check in whose only run the second of three locks has two holders.
    private func pages(_ finding: Finding) throws -> (index: String, timeline: String) {
        let script = """
            nodes 1
            locks 3
            duration 4s
            at 0s client 3 acquires lock 1
            at 0.5s client 1 acquires lock 2
            at 0.5s client 2 releases
            at 1s delete node 1 lock 2
            at 2s client 2 acquires lock 2
            """
        var simulation = Simulation(try RunDescription(text: script).schedule(), tracing: true)
        var verdict = LiveVerdict()
        verdict.outcome = simulation.run()
        verdict.trace = simulation.trace
        let run = LiveResult(
            verdict: verdict, schedule: simulation.schedule, notes: [], leaks: [], lateness: 0, isInterrupted: false,
            records: [], start: 0)
        let files = ConformanceReport(
            check: ConformanceCheck(adapter: nil, nodes: 1) { false },
            entries: [ConformanceCheck.Entry(rule: Rule.all[0], finding: finding, run: run)]
        ).files
        return (files[0].text, files[2].text)
    }

    private func data(of page: String) throws -> JSON {
        try JSON(parsing: String(try #require(page.firstMatch(of: /id="data">([^<]*)/)).1))
    }

    private func span(_ kind: JSON, in data: JSON) -> JSON? {
        guard case .array(let spans)? = data["spans"] else { return nil }
        return spans.first { $0["kind"] == kind }
    }

    @Test("A failed rule opens on its lock, and marks the violation")
    func violation() throws {
        var finding = Finding(.failed, "a mistake")
        finding.place = Finding.Place(lock: 3, time: Format.second)
        let data = try data(of: pages(finding).timeline)
        let mark = try #require(span("violation", in: data))
        #expect(data.count("first_lock") == 2)
        #expect(["lock", "from"].map(mark.count) == [2, 1_000_000])
    }

    @Test("Two holders are drawn on their lock only, and the timeline opens there")
    func overlap() throws {
        let data = try data(of: pages(Finding(.passed)).timeline)
        #expect(data.count("first_lock") == 1)
        #expect(span("overlap", in: data)?.count("lock") == 1)
    }

    @Test("No backtick shows")
    func backticks() throws {
        let (index, timeline) = try pages(Finding(.failed, "the answer was `<busy>`"))
        for page in [index, timeline] {
            #expect(page.contains("<code>&lt;busy&gt;</code>"))
            #expect(!page.split(separator: "<script>")[0].contains("`"))
        }
    }

    @Test(
        "A result has a style, and is in the legend", arguments: [Finding.Result.passed, .notApplicable, .notSurvived])
    func styles(result: Finding.Result) throws {
        let index = try pages(Finding(result, "a reason")).index
        #expect(index.contains(".\(result)") && index.ranges(of: "class=\"result \(result)\"").count == 2)
    }
}
