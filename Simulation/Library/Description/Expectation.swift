import RedlockCommandSupport
import RedlockPlatform
import RedlockText

/// An `expect` line of a run description: a condition that the run's outcome must satisfy.
package struct Expectation: Sendable {
    private enum Claim {
        case verdict(Verdict)
        /// One of these checks fails, and not because of a bug.
        case failure([Oracle])
        case bug(Oracle)
        case broken(Assumption)
        case grants(ClosedRange<Int>)
        case losses(Int)
        case grant(during: ClosedRange<Int64>)
        case firstLoss(during: ClosedRange<Int64>)
        case failures(atMost: Int)
        case reaches(Mark)
    }

    static let option = Option(
        "expect", value: .text("RESULT"), help: "exit with 0 if the run has this result, else 1; repeatable")

    static let manual = """
        Expected results:
            --expect held                 no check fails; or outside-guarantee
            --expect overlap              this check fails; or stale-write
            --expect 'grants 2'           2 locks are granted (or 2..5); or `losses N`
            --expect 'grant-at 30s..31s'  a grant in this interval; or `first-loss-at`
            --expect 'max-failures 0'     maximum number of failed requests
        """

    package let text: String
    private let claim: Claim

    init(_ text: String) throws {
        self.text = text
        // Files of version 0.1 may name the oracle `veto`, which checked a part of the quarantine. Those of 0.2
        // may name `same-ttl`, a case of the assumption that the holder reclaims in time.
        let text = text.replacing("veto", with: "quarantine").replacing("same-ttl", with: Assumption.reclaim.rawValue)
        let word = text.prefix { $0 != " " }
        let value = SettingValue(name: "--expect \(word)", text: String(text.dropFirst(word.count + 1)))
        switch word {
        case "held", "outside-guarantee": claim = .verdict(try SettingValue(name: "--expect", text: text).choice())
        case "bug": claim = .bug(try value.choice())
        case "broken": claim = .broken(try value.choice())
        case "grants": claim = .grants(try value.counts())
        case "losses": claim = .losses(try value.integer(in: 0...1_000_000))
        case "grant-at": claim = .grant(during: try value.timeRange())
        case "first-loss-at": claim = .firstLoss(during: try value.timeRange())
        case "max-failures": claim = .failures(atMost: try value.integer(in: 0...1_000_000))
        case "reaches":
            guard let mark = Mark.allCases.first(where: { "\($0)" == value.text }) else {
                throw value.error(expected: Mark.allCases.map { "\($0)" }.alternatives)
            }
            claim = .reaches(mark)
        default:
            let whole = SettingValue(name: "--expect", text: text)
            guard let oracles: [Oracle] = try? whole.parts(separatedBy: " or ").map({ try $0.choice() }) else {
                throw whole.error(expected: "held, outside-guarantee, overlap, stale-write, `grants N` or `losses N`")
            }
            claim = .failure(oracles)
        }
    }

    /// The situation that the run must reach; nil for any other expectation.
    package var mark: Mark? { if case .reaches(let mark) = claim { mark } else { nil } }

    /// Whether it is about this library's guarantee or its inner workings.
    package var needsLibrary: Bool {
        switch claim {
        case .bug, .broken, .reaches: true
        case .verdict, .failure, .grants, .losses, .grant, .firstLoss, .failures: false
        }
    }

    fileprivate func isMet(by outcome: Outcome) -> Bool {
        switch claim {
        case .bug(let oracle): outcome.violations.contains { $0.isBug && $0.oracle == oracle }
        case .verdict(let verdict): outcome.verdict == verdict
        case .failure(let oracles): outcome.violations.contains { oracles.contains($0.oracle) }
        case .broken(let assumption): outcome.violations.contains { $0.excuse?.assumption == assumption }
        case .grants(let counts): counts.contains(outcome.grants)
        case .losses(let count): outcome.losses == count
        case .grant(let span): outcome.measurements.leases.contains { span.contains($0.lowerBound) }
        case .firstLoss(let span): outcome.firstLoss.map { span.contains($0.at) } ?? false
        case .failures(let limit): outcome.measurements.failedRequests <= limit
        case .reaches(let mark): outcome.marks.contains(mark)
        }
    }

    fileprivate var isOfBug: Bool { if case .bug = claim { true } else { false } }
}

extension SettingValue {
    /// Reads `2` or `2..5`.
    fileprivate func counts() throws -> ClosedRange<Int> {
        let ends = try parts(separatedBy: "..").map { try $0.integer(in: 0...1_000_000) }
        guard (1...2).contains(ends.count), let low = ends.first, let high = ends.last, low <= high else {
            throw error(expected: "a number, or a range such as 2..5")
        }
        return low...high
    }
}

extension [Expectation] {
    /// How an outcome differs from these; empty if it does not. A bug is a difference unless it is expected.
    package func differences(in outcome: Outcome) -> [String] {
        var missed = filter { !$0.isMet(by: outcome) }.map(\.text)
        if outcome.verdict == .violated, !contains(where: \.isOfBug) { missed.append("no bug") }
        let failure = outcome.worst.map { "\($0.oracle.rawValue): \($0.message)" } ?? "no failed check"
        let counts =
            "grants \(outcome.grants), losses \(outcome.losses), failures \(outcome.measurements.failedRequests)"
        return missed.map { "expected \($0); found \(counts), and \(failure)" }
    }
}
