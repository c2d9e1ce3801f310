import RedlockAdmin
import RedlockCore
import RedlockIO

/// Derives the findings about one node from its report. Each topic has its own function, independent of the others.
enum NodeFindings {
    static func all(_ report: NodeReport, expected: Expectations) -> [Finding] {
        var findings: [Finding]
        switch report.outcome {
        case .failure(let failure):
            findings = [unreachable(failure, timeout: expected.timeout)]
        case .success(let server) where server.store != .redis:
            findings = store(server, expected: expected)
        case .success(let server):
            findings =
                role(server, expected: expected) + topology(server, expected: expected) + failovers(server)
                + version(server)
                + readiness(server)
                + persistence(server, expected: expected) + durability(server, expected: expected)
                + quarantine(server, expected: expected) + memory(server) + writing(server)
                + speed(server, expected: expected)
                + clock(server)
                + permissions(server, expected: expected) + fencing(server) + access(server, host: report.host)
                + certificates(server)
                + plainPort(server)
        }
        if !report.ignoredOptions.isEmpty {
            findings.append(
                Finding(
                    .note, code: .ignoredOptions,
                    seen: "these URL options are ignored: \(report.ignoredOptions.enumeration)",
                    risk: "They are meant for other clients.",
                    change: "Nothing. `redlock help urls` lists the supported options."))
        }
        for index in findings.indices { findings[index].nodes = [report.node] }
        return findings
    }
}
