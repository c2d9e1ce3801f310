import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@Suite("Experiments", .throttled(.computation))
struct ExperimentTests {
    @Test("write a table, charts, and a shrunk timeline for each failing cell")
    func folder() async throws {
        let simulator = try Simulator()
        let columns = try await simulator.experiment(
            "--nodes 1 --vary ttl=20s,30s --vary lock=textbook,swift-redlock --every '4s kill node any for 100ms' --duration 20s --seeds 3 --seed 2"
        )
        #expect(columns["ttl"] == ["20s", "20s", "30s", "30s"] && columns["runs"] == ["3", "3", "3", "3"])
        #expect(columns["runs_with_overlap"] == ["3", "0", "3", "0"])
        #expect(
            simulator.folder.text(of: "out/results.csv")?.hasPrefix(
                "ttl,lock,runs,runs_with_overlap,runs_with_lost_lock,") == true)

        let links = try #require(simulator.folder.text(of: "out/index.html")).matches(of: /(?:href|src)="(.*?)"/).map {
            String($0.1)
        }
        #expect((links + ["index.html"]).sorted() == Files.names(in: simulator.folder.path + "/out"))
        #expect(links.filter { $0.hasPrefix("timeline") } == ["timeline-1.html", "timeline-3.html"])

        let chart = try #require(simulator.folder.text(of: "out/runs_with_overlap.svg"))
        let labels = chart.matches(of: />([^<]*)<\/text>/).map(\.1)
        #expect(
            labels.suffix(6) == [
                "20", "30", "(default)", "TTL (seconds)", "Lock: textbook", "Lock: swift-redlock (default)",
            ])
        #expect(!links.contains("overlaps.svg"), "that is no column of the table")
        let marks = simulator.folder.text(of: "out/runs_with_stale_write.svg")?.ranges(of: #"class="overlap""#)
        #expect(marks?.count == 3, "two cells and the legend")

        let command = try Simulator.printedRun(in: #require(simulator.folder.text(of: "out/timeline-3.html")))
        #expect(command.ranges(of: "--at").count == 1)
        #expect(try await simulator(command).text.contains("Two clients held"))
    }

    @Test("state a constant result in one line instead of a chart")
    func constant() async throws {
        let simulator = try Simulator()
        let columns = try await simulator.experiment(
            "--ttl 2s --at '1s kill zone 1 for 3s..4s' --vary kill.zone=1,1-2 --vary nodes=3,5 --duration 5s --seeds 1")
        #expect(columns["runs_with_lost_lock"] == ["0", "0", "1", "1"])
        let page = try #require(simulator.folder.text(of: "out/index.html"))
        #expect(page.contains("<h1>Results by zone of the outage and number of nodes</h1>"))
        #expect(page.contains("Runs with two holders: 0 % in every row.") && !page.contains("runs_with_overlap.svg"))
        #expect(page.contains("runs_with_lost_lock.svg") && !page.contains("Runs with a lost lock:"))
    }

    private static let examples =
        repositoryRoot + "/docs/experiments"

    @Test(
        "of the documentation can be run", .slowInCI("plays every experiment"),
        arguments: Files.names(in: examples)!.filter { $0.hasSuffix(".sim") })
    func documented(name: String) async throws {
        let duration = name == "overload.sim" ? "1s" : "16s"
        let outcome = try await Simulator()(
            "experiment '\(Self.examples)/\(name)' --seeds 1 --jobs 1 --duration \(duration)")
        #expect(outcome.status == .exited(0), "\(outcome.text)")
    }
}
