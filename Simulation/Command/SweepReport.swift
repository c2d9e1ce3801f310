import RedlockCommandSupport
internal import RedlockJSON
import RedlockSimulation

/// The result of a sweep, for people and for machines.
struct SweepReport {
    let description: RunDescription
    let tally: SweepTotals
    let elapsed: Duration

    var exitCode: ExitCode {
        if let bug = bugs.first { return ExitCode(bug.violation) }
        if !tally.nondeterministic.isEmpty { return .nondeterminism }
        return tally.isVacuous ? .inconclusive : .asExpected
    }

    private var bugs: [SweepTotals.Failure] { tally.violated.sorted { $0.schedule.seed < $1.schedule.seed } }
    /// The situations that the profile should have reached.
    private var missedMarks: [String] { (try? tally.marks.missing(in: description.profile()).map(\.words)) ?? [] }

    private func command(seed: UInt64) -> String { "  " + description.setting("seed", to: String(seed)).command() }

    var lines: [String] {
        let headline =
            "\(tally.seedsWithOverlap.count) of \(Format.count(tally.runs, "run")) had two holders. "
            + "\(bugs.count) showed a bug, and \(tally.inconclusive.count) fell outside the guarantee."
        let findings = bugs.prefix(10).flatMap {
            ["Bug (\($0.violation.oracle.rawValue)): \($0.violation.message)", command(seed: $0.schedule.seed)]
        }
        let overlap = tally.seedsWithOverlap.sorted().prefix(1).flatMap {
            ["A run with two holders:", command(seed: $0)]
        }
        return [
            [Console.styled(headline, style: .strong)], findings, overlap, breaches, nondeterminism, [""], coverage,
        ]
        .flatMap { $0 }
    }

    var nondeterminism: [String] {
        tally.nondeterministic.sorted().prefix(10).flatMap { ["Not deterministic:", command(seed: $0)] }
    }

    private var breaches: [String] {
        Assumption.allCases.flatMap { assumption in
            let seeds = tally.inconclusive.filter { $0.violation.violatedAssumption?.assumption == assumption }
                .map(\.schedule.seed).sorted()
            return seeds.prefix(1).flatMap {
                ["\(Format.count(seeds.count, "run")): \(assumption.breachDescription)", command(seed: $0)]
            }
        }
    }

    /// The evidence for the verdict: how much happened, and how often each check was made.
    private var coverage: [String] {
        let checks = Oracle.allCases.filter { $0 != .canary }.map {
            [$0.rawValue, Format.grouped(tally.checked(by: $0)), Format.grouped(tally.failures(of: $0))]
        }
        // The last element counts the runs without a lease.
        let margins = tally.margins.dropLast().enumerated().filter { $1 > 0 }.map { "\($0): \(Format.grouped($1))" }
        let milliseconds = max(1, elapsed.milliseconds)
        let totals = [
            "\(Format.count(tally.faults, "fault")), \(Format.count(tally.attempts, "attempt")), \(Format.count(tally.extensions, "renewal"))",
            "\(Format.count(tally.grants, "grant")) (\(Format.grouped(tally.unexplainedGrants)) while all assumptions held)",
            "\(Format.count(tally.fencedGrants, "fencing token")) (\(Format.grouped(tally.fencedGrantsWithinAssumptions)) while all assumptions held)",
            "\(Format.count(tally.losses, "lease")) lost (\(Format.grouped(tally.extendingLosses)) with automatic renewal)",
            "least margin of a run, in nodes: \(margins.joined(separator: ", "))",
            "\(Format.count(tally.events, "event")) in \(Format.decimal(milliseconds, per: 1_000)) s, "
                + "\(tally.duration / Format.millisecond / milliseconds) times as fast as real time",
        ]
        return Columns.aligned([["check", "times made", "runs failed"]] + checks) + [""] + totals
            + missedMarks.map { "never reached: \($0)" }
            + (tally.isVacuous ? ["These runs have too few grants to show anything."] : [])
    }

    /// Saves the schedule of each bug, shrunk, in its own file.
    func save(in folder: String) throws {
        for var shrinker in bugs.compactMap({ Shrinker($0.schedule) }) {
            shrinker.shrink()
            let path = "\(folder)/\(shrinker.oracle.rawValue)-\(shrinker.schedule.seed).json"
            try File.write(shrinker.schedule.json.pretty, to: path)
            Console.say("redlock-sim replay \(path)")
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
            "schema": "redlock-sim/sweep", "version": 2, "runs": JSON(tally.runs),
            "runs_with_overlap": JSON(tally.seedsWithOverlap.count), "runs_with_bug": JSON(bugs.count),
            "runs_outside_guarantee": JSON(tally.inconclusive.count),
            "nondeterministic": JSON(tally.nondeterministic.count), "grants": JSON(tally.grants),
            "checked": .object(Oracle.allCases.map { JSON.Member($0.rawValue, value: JSON(tally.checked(by: $0))) }),
            "least_margins": .array(tally.margins.map { JSON($0) }), "missed": .array(missedMarks.map { .string($0) }),
            "hash": .string(String(tally.hash, radix: 16)), "failures": .array(failures),
        ])
    }
}
