import RedlockHost
import RedlockPlatform
import Testing

@testable import RedlockSimulation

@Suite("The labels of a report")
struct ReportLabelTests {
    private static let hasNode = unsafe access("/usr/bin/node", X_OK) == 0

    /// Runs the script of a page, and prints each label that begins within another. A letter is at least 5 px wide.
    private static let check = #"""
        const page = require("fs").readFileSync(process.argv[1], "utf8"), parts = {};
        const between = (start) => page.split(start)[1].split("</script>")[0];
        const part = (id) => parts[id] ??=
          {addEventListener() {}, focus() {}, children: [], textContent: between('id="data">')};
        globalThis.document =
          {getElementById: part, querySelector: part, querySelectorAll: () => [], addEventListener() {}};
        globalThis.addEventListener = () => {};
        eval(between("<script>"));
        const texts = /<text class="(?:small|bartext)" x="([^"]*)" y="([^"]*)"[^>]*>([^<]*)/g;
        const labels = [...parts.picture.innerHTML.split("<g clip-path")[1].split("</g>")[0].matchAll(texts)];
        if (!labels.some(label => label[3].startsWith("⚡"))) console.log("no fault has a label");
        for (const a of labels) for (const b of labels)
          if (a !== b && (a[0] + b[0]).includes("small") && Math.abs(a[2] - b[2]) < 13
            && b[1] - a[1] >= 0 && b[1] - a[1] < 5 * a[3].length)
            console.log(`${a[3]} covers ${b[3]}`);
        """#

    @Test("do not overlap", .enabled(if: hasNode, "Node.js is not installed"))
    func overlap() throws {
        let schedule = Schedule(random: 2, .clock)
        var simulation = Simulation(schedule, tracing: true)
        let outcome = simulation.run()
        let folder = try TemporaryFolder()
        try folder.write(HTMLReport.page(schedule, outcome, simulation.trace), to: "report.html")
        #expect(try ChildProcess.run(["node", "-e", Self.check, "\(folder.path)/report.html"]).lines == [])
        withExtendedLifetime(folder) {}
    }
}
