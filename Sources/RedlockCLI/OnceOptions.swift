import CommandSupport
import Redlock

/// The arguments of `redlock run` for a command that runs once for a slot, on one of many machines.
struct OnceOptions: Sendable {
    let slot: Slot
    /// How long the nodes remember that the slot is done.
    let memory: Duration
    /// The exit code if the slot is done already.
    let exitCode: Int32

    /// The options that name a slot.
    static let names = ["once", "every", "schedule"]

    static let options: [Option] = [
        .init("once", .text("SLOT"), "run once for this time, on one machine: 2026-12-01T03:00"),
        .init("schedule", .text("CRON"), "the same for the time that is due by TZ: '0 3 * * *'"),
        .init("every", .text("PERIOD"), "the same by a period and an offset in UTC: 15m, 1d+3h").unlisted,
        .init("clock-skew", .text("TIME"), "how long before its time a slot counts as due (10s)").unlisted,
        .init("once-for", .text("TIME"), "how long the nodes remember that a slot is done (1d)").unlisted,
        .init("once-ok", "exit with 0 if the slot is done already (77)").unlisted,
    ]

    /// Nil if the arguments have no slot.
    init?(_ arguments: Arguments) throws(UsageError) {
        let memory = try arguments.time("once-for", .seconds(1) ... .seconds(365 * 86_400))
        let skew = try arguments.time("clock-skew", Slot.clockSkews)
        let given = Self.names.filter(arguments.has)
        guard given.count <= 1 else {
            throw UsageError("give either --\(given[0]) or --\(given[1]): both name the slot")
        }
        guard skew == nil || arguments.has("every") || arguments.has("schedule") else {
            throw UsageError("--clock-skew is for --schedule and --every")
        }
        guard let name = given.first, let text = arguments.value(name) else {
            guard memory == nil, !arguments.has("once-ok") else {
                throw UsageError("--once-for and --once-ok need a slot: give --once, --schedule or --every")
            }
            return nil
        }
        slot =
            switch name {
            case "once": try Self.slot(text)
            case "every": try Self.slot(every: text, skew)
            default: try Self.slot(schedule: text, skew)
            }
        self.memory = slot.memory(atLeast: memory ?? .seconds(86_400))
        exitCode = arguments.has("once-ok") ? 0 : ExitCode.alreadyDone
    }

    /// A slot that is a date, or a date and a time.
    private static func slot(_ text: String) throws(UsageError) -> Slot {
        guard isTime(text) else {
            throw UsageError(
                "--once '\(text.withoutCredentials)' is not a time; write the time at which the job is due, such as "
                    + "2026-12-01 or 2026-12-01T03:00, the same on all machines")
        }
        return Slot(text)
    }

    private static func isTime(_ text: String) -> Bool {
        let parts = text.split(separator: "T", omittingEmptySubsequences: false)
        guard parts.count <= 2, let date = numbers(parts[0], "-", digits: [4, 2, 2]),
            (1...12).contains(date[1]), (1...31).contains(date[2])
        else { return false }
        guard parts.count == 2 else { return true }
        let time = parts[1].last == "Z" ? parts[1].dropLast() : parts[1]
        guard let clock = numbers(time, ":", digits: time.utf8.count > 5 ? [2, 2, 2] : [2, 2]) else { return false }
        return clock[0] < 24 && clock[1] < 60 && (clock.count == 2 || clock[2] < 60)
    }

    /// Numbers of this many digits each; nil if the text is anything else.
    private static func numbers(_ text: Substring, _ separator: Character, digits: [Int]) -> [Int]? {
        let words = text.split(separator: separator, omittingEmptySubsequences: false)
        guard words.map(\.utf8.count) == digits, words.allSatisfy({ $0.utf8.allSatisfy { (0x30...0x39).contains($0) } })
        else { return nil }
        return words.compactMap { Int($0) }
    }

    private static func slot(schedule text: String, _ skew: Duration?) throws(UsageError) -> Slot {
        do { return try Slot.due(schedule: text, clockSkew: skew) } catch {
            throw UsageError("--schedule: \(error.message)")
        }
    }

    private static func slot(every text: String, _ skew: Duration?) throws(UsageError) -> Slot {
        let parts = text.split(separator: "+", maxSplits: 1, omittingEmptySubsequences: false)
        let times = parts.compactMap { Duration(argument: String($0)) }
        guard times.count == parts.count else {
            throw UsageError(
                "--every '\(text.withoutCredentials)' is not a period; write 15m, or 1d+3h for every day at 03:00 UTC")
        }
        do throws(RedlockError) {
            return try Slot.due(every: times[0], offset: times.count > 1 ? times[1] : .zero, clockSkew: skew)
        } catch {
            throw UsageError("--every \(text): \(error.message)")
        }
    }
}
