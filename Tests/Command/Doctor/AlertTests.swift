import RedlockCore
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("The Prometheus rules of the example service", .throttled(.computation))
struct AlertTests {
    @Test("A rule that pages on the doctor's verdict waits for longer than a planned restart takes")
    func plannedRestart() throws {
        let text = TextFile.lines(of: "docs/examples/service/monitoring/alerts.yml").joined(separator: "\n")
        let rules = text.split(separator: "- alert: ").filter {
            $0.contains("severity: page") && $0.contains("redlock_doctor_exit_code")
        }
        #expect(!rules.isEmpty)
        // The doctor runs once a minute, so its verdict can be that much older than the end of the quarantine.
        let outage = QuarantineLength.standard.full + .seconds(60)
        for rule in rules {
            let seconds = try #require(rule.firstMatch(of: /for: (\d+)s/).flatMap { Int64($0.1) }, "\(rule)")
            #expect(.seconds(seconds) > outage)
        }
    }
}
