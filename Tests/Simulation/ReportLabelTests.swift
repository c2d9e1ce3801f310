import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockSimulation

@Suite("The labels of a report", .throttled(.computation))
struct ReportLabelTests {
    private static let hasNode = unsafe access("/usr/bin/node", X_OK) == 0

    /// Runs the script of a page, and prints each label that begins within another. A letter is at least 5 px wide.
    private static let check = #"""
        const page = require("fs").readFileSync(process.argv[1], "utf8"), parts = {};
        const between = (start) => page.split(start)[1].split("</script>")[0];
        const part = (id) => parts[id] ??=
          { value: -1, clientWidth: 1000, textContent: between('id="data">')};
        globalThis.document = {getElementById: part};
        globalThis.addEventListener = () => {};
        eval(between("<script>"));
        const texts = /<text class="label" x="([^"]*)" y="([^"]*)"[^>]*>([^<]*)/g;
        const labels = [...parts.timeline.innerHTML.matchAll(texts)];
        console.log(`${labels.length} labels`);
        for (const a of labels) for (const b of labels)
          if (a !== b &&  Math.abs(a[2] - b[2]) < 13
            && b[1] - a[1] >= 0 && b[1] - a[1] < 5 * a[3].length)
            console.log(`${a[3]} covers ${b[3]}`);
        """#

    @Test(
        "name every fault, and do not overlap", .slowInCI("renders many runs"),
        .enabled(if: hasNode, "Node.js is not installed"))
    func overlap() throws {
        let schedule = FaultSchedule(random: 2, profile: .clock)
        var simulation = Simulation(schedule, tracing: true)
        let outcome = simulation.run()
        let folder = try TemporaryFolder()
        try folder.write(
            RunReport(schedule, outcome: outcome, trace: simulation.trace, command: "").html, to: "report.html")
        #expect(
            try ChildProcess.run(["node", "-e", Self.check, "\(folder.path)/report.html"]).lines == [
                "\(schedule.faults.count) labels"
            ])
        withExtendedLifetime(folder) {}
    }
}
