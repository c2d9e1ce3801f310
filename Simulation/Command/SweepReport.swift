import RedlockCommandSupport
internal import RedlockJSON
import RedlockSimulation

/// Formats the result of a sweep (one description run with many seeds) as text and as JSON.
struct SweepReport {
    let description: RunDescription
    let totals: SweepTotals
    let elapsed: Duration

    var exitCode: ExitCode {
        if let bug = bugs.first { return ExitCode(bug.violation) }
        if !totals.nondeterministic.isEmpty { return .nondeterminism }
        return totals.isVacuous ? .inconclusive : .asExpected
    }

    private var bugs: [SweepTotals.Failure] { totals.violated.sorted { $0.schedule.seed < $1.schedule.seed } }
    /// The situations that the profile should have reached.
    private var missedMarks: [String] { (try? totals.marks.missing(in: description.profile()).map(\.words)) ?? [] }

    private func command(seed: UInt64) -> String { "  " + description.setting("seed", to: String(seed)).command() }

    var lines: [String] {
        let headline =
            "\(totals.seedsWithOverlap.count) of \(Format.count(totals.runs, "run")) had two holders. "
            + "\(bugs.count) showed a bug, and \(totals.inconclusive.count) fell outside the guarantee."
        let findings = bugs.prefix(10).flatMap {
            ["Bug (\($0.violation.oracle.rawValue)): \($0.violation.message)", command(seed: $0.schedule.seed)]
        }
        let overlap = totals.seedsWithOverlap.sorted().prefix(1).flatMap {
            ["A run with two holders:", command(seed: $0)]
        }
        return [
            [Console.styled(headline, style: .strong)], findings, overlap, breaches, nondeterminism, [""], coverage,
        ]
        .flatMap { $0 }
    }

    var nondeterminism: [String] {
        totals.nondeterministic.sorted().prefix(10).flatMap { ["Not deterministic:", command(seed: $0)] }
    }

    private var breaches: [String] {
        Assumption.allCases.flatMap { assumption in
            let seeds = totals.inconclusive.filter { $0.violation.excuse?.assumption == assumption }
                .map(\.schedule.seed).sorted()
            return seeds.prefix(1).flatMap {
                ["\(Format.count(seeds.count, "run")): \(assumption.breachDescription)", command(seed: $0)]
            }
        }
    }

    /// The evidence for the verdict: how much happened, and how often each check was made.
    private var coverage: [String] {
        let checks = Oracle.allCases.filter { $0 != .canary }.map {
            [$0.rawValue, Format.grouped(totals.checked(by: $0)), Format.grouped(totals.failures(of: $0))]
        }
        // The last element counts the runs without a lease.
        let margins = totals.margins.dropLast().enumerated().filter { $1 > 0 }.map { "\($0): \(Format.grouped($1))" }
        let milliseconds = max(1, elapsed.milliseconds)
        let summary = [
            "\(Format.count(totals.faults, "fault")), \(Format.count(totals.attempts, "attempt")), \(Format.count(totals.extensions, "renewal"))",
            "\(Format.count(totals.grants, "grant")) (\(Format.grouped(totals.excusedGrants)) outside the guarantee)",
            Format.count(totals.fencedGrants, "fencing token"),
            "\(Format.count(totals.losses, "lease")) lost (\(Format.grouped(totals.renewingLosses)) with automatic renewal)",
            "smallest quorum margin per run, in nodes: \(margins.joined(separator: ", "))",
            "\(Format.count(totals.events, "event")) in \(Format.decimal(milliseconds, per: 1_000)) s, "
                + "\(totals.duration / Format.millisecond / milliseconds) times as fast as real time",
        ]
        return Columns.aligned([["check", "times checked", "runs failed"]] + checks) + [""] + summary
            + missedMarks.map { "never reached: \($0)" }
            + (totals.isVacuous ? ["These runs have too few grants to be meaningful."] : [])
    }

    /// Saves the schedule of each bug, shrunk, in its own file.
    func save(in folder: String) throws {
        for var shrinker in bugs.compactMap({ Shrinker($0.schedule) }) {
            shrinker.shrink()
            let path = "\(folder)/\(shrinker.oracle.rawValue)-\(shrinker.schedule.seed).sim"
            try File.write(shrinker.schedule.text, to: path)
            Console.say("redlock-sim run \(path)")
        }
    }

    var json: JSON {
        let failures = bugs.map {
            JSON.record([
                "seed": .number(Int64(bitPattern: $0.schedule.seed)), "oracle": .string($0.violation.oracle.rawValue),
                "at_us": .number($0.violation.at / 1_000), "message": .string($0.violation.message),
            ])
        }
        return .record([
            "schema": "redlock-sim/sweep", "version": 2, "runs": JSON(totals.runs),
            "runs_with_overlap": JSON(totals.seedsWithOverlap.count), "runs_with_bug": JSON(bugs.count),
            "runs_outside_guarantee": JSON(totals.inconclusive.count),
            "nondeterministic": JSON(totals.nondeterministic.count), "grants": JSON(totals.grants),
            "checked": .object(Oracle.allCases.map { JSON.Member($0.rawValue, value: JSON(totals.checked(by: $0))) }),
            "least_margins": .array(totals.margins.map { JSON($0) }), "missed": .array(missedMarks.map { .string($0) }),
            "hash": .string(String(totals.hash, radix: 16)), "failures": .array(failures),
        ])
    }
}
