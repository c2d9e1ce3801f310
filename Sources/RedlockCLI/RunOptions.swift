import CommandSupport
import Platform
import Redlock

/// The arguments of `redlock run`.
struct RunOptions: Sendable {
    let nodes: [String]
    let ttl: Duration
    let wait: Duration
    var configuration = Redlock.Configuration()
    /// The exit code if another client holds the lock.
    let conflictExitCode: Int32
    let format: EventLog.Format
    /// The name as it was given, or several.
    let resource: Resource
    /// The slot for which the command runs once; nil if it always runs.
    let once: OnceOptions?
    /// How long the lock is held at least; nil for no minimum.
    let minimumHold: Duration?
    /// Shared, or one of several permits.
    private let sharing: LockKind?
    /// Whether the command is started again whenever the lock is held again.
    let isForever: Bool
    let job: Job.Settings

    /// What is locked.
    var lock: Resource { once?.slot.lock(of: resource) ?? resource }
    var kind: LockKind {
        if let once { return .once(rememberedFor: once.memory) }
        if isForever, sharing == nil, resource.all.count == 1 { return .candidate }
        return sharing ?? minimumHold.map { .exclusive(holdingAtLeast: $0) } ?? .exclusive
    }
    /// The keys on the nodes: the prefix and each name.
    var keys: [[UInt8]] { lock.all.map { configuration.keyPrefixBytes + $0.bytes } }

    static let options: [Option] =
        Nodes.shortOptions + [
            .init("ttl", .text("TIME"), "how long the lock lasts if this machine dies (10s)"),
            .init("max-ttl", .text("TIME"), "highest ttl of any client of these nodes (15s)"),
            .init("quarantine", .text("on|off"), "off if nodes never lose locks (REDLOCK_QUARANTINE)"),
            .init("wait", short: "w", .text("TIME"), "how long to wait; without a unit, in seconds (30s)"),
            .init("nonblock", short: "n", "do not wait; same as --wait 0s").unlisted,
            .init(
                "conflict-exit-code", short: "E", .text("CODE"), "exit code if the lock is held, 0 to 255 (75)"
            ).unlisted,
            .init("shared", "run beside other --shared commands, and no others"),
            .init("permits", .text("COUNT"), "run beside up to COUNT - 1 others"),
        ] + OnceOptions.options + [
            .init("at-least", .text("TIME"), "hold the lock this long, even if COMMAND is quicker"),
            .init("forever", "start COMMAND again whenever the lock is held again"),
            .init("grace", .text("TIME"), "time from SIGTERM to SIGKILL after a loss (ttl / 10)"),
            .init("no-die-with-parent", "keep COMMAND running if redlock is killed").unlisted,
            .init("release-at-exit", "release when COMMAND ends, though its children run on").unlisted,
            .init("hide-nodes", "keep REDLOCK_NODES and its passwords from COMMAND").unlisted,
            .init("max-hold", .text("TIME"), "longest time to hold the lock (no limit)").unlisted,
            .init("node-timeout", .text("TIME"), "how long to wait for a node's answer (500ms)").unlisted,
            .init("key-prefix", .bytes("TEXT"), "text before RESOURCE in its key (none)").unlisted,
            .init("fencing", "get a fencing token in REDLOCK_FENCING_TOKEN"),
            .init("holder", .text("TEXT"), "name on the nodes, after host and process").unlisted,
            .init("anonymous", "leave no name on the nodes").unlisted,
            .init("json", "print events to standard error as lines of JSON"),
            .init("verbose", short: "v", "print events to standard error as lines of text"),
            // Options that flock(1) has.
            .missing("command", short: "c", "write RESOURCE -- sh -c 'COMMAND'"),
            .missing("timeout", "write --wait TIME"),
            .missing("priority", "candidates lead in the order in which they came; `redlock hand-over` moves a leader"),
            .missing("nb", "write --nonblock"),
        ]

    /// The end of the help.
    static let notes = """
        URL: redis[s]://[user:password@]host[:port][/db], redis+sentinel://a,b,c/NAME
        exit: COMMAND's code, 128 + n for signal n; 64 wrong arguments, 69 no quorum,
          71 system error, 75 lock held, 76 lost, 77 done, 126 or 127 not started
        all options: redlock manual run | man -l -
        """

    /// The limits of `--max-hold`: from the library's shortest to thirty years.
    private static let holdLimits = Redlock.Configuration.shortestMaximumHold ... .seconds(262_800 * 3_600)

    init(_ arguments: Arguments) throws(UsageError) {
        configuration = try ClientOptions.configuration(arguments)
        ttl = try ClientOptions.ttl(
            arguments, configuration, hint: "; the lock is extended while the command runs, so a short one is enough")
        isForever = arguments.has("forever")
        minimumHold = try arguments.time("at-least", Self.holdLimits)
        sharing = try Self.sharing(arguments)
        try Self.checkTogether(arguments)
        wait = try isForever ? Self.holdLimits.upperBound : ClientOptions.wait(arguments)
        conflictExitCode = Int32(
            try arguments.number("conflict-exit-code", 0...255, otherwise: Int(ExitCode.heldByAnother)))
        // No limit by default: the command may be a service that holds the lock for months.
        configuration.maximumHold = try arguments.time("max-hold", Self.holdLimits)
        // A loss is reported this long before the end of the lock.
        let margin = min(ttl / 10, (configuration.maximumHold ?? ttl) / 2)
        let grace = try arguments.time("grace") ?? margin
        configuration.fencing = arguments.has("fencing")
        format = arguments.has("json") ? .json : arguments.has("verbose") ? .text : .quiet
        let command: [[UInt8]]
        (resource, command) = try Self.resourceAndCommand(arguments.operands)
        for other in ["shared", "permits", "at-least"] + OnceOptions.names
        where resource.all.count > 1 && arguments.has(other) {
            throw UsageError("--\(other) does not go with several resources: together they have only a plain lock")
        }
        once = try OnceOptions(arguments)
        job = Job.Settings(
            command: command, grace: grace, mayOutlastLock: grace > margin,
            diesWithParent: !arguments.has("no-die-with-parent"),
            rest: isForever ? .ended : arguments.has("release-at-exit") ? .left : .awaited,
            hidesNodes: arguments.has("hide-nodes"))
        nodes = try Nodes.urls(arguments)
    }

    /// The kind by which others can hold the lock too; nil if it is exclusive.
    private static func sharing(_ arguments: Arguments) throws(UsageError) -> LockKind? {
        guard arguments.has("permits") else { return arguments.has("shared") ? .shared : nil }
        let count = try arguments.number("permits", LockKind.permits, otherwise: 1)
        return .permit(of: count)
    }

    /// Checks for options that exclude each other.
    private static func checkTogether(_ arguments: Arguments) throws(UsageError) {
        let isOnce = OnceOptions.names.contains(where: arguments.has)
        if isOnce, arguments.has("fencing") {
            throw UsageError("there is no --fencing for a slot: each slot has a lock of its own")
        }
        if isOnce, arguments.has("at-least") {
            throw UsageError("--at-least does not go with a slot: the nodes remember it, for --once-for")
        }
        for mode in ["shared", "permits"] where arguments.has(mode) {
            for other in ["shared", "permits", "at-least", "fencing"] + OnceOptions.names
            where other != mode && arguments.has(other) {
                throw UsageError("--\(other) does not go with --\(mode): it is for a lock with one holder")
            }
        }
        guard arguments.has("forever") else {
            return
        }
        for other in ["wait", "nonblock", "release-at-exit", "at-least"] + OnceOptions.names where arguments.has(other)
        {
            throw UsageError("--\(other) does not go with --forever, which waits for the lock again and again")
        }
    }

    /// The words before the first `--` are resources, and those after it the command.
    private static func resourceAndCommand(_ words: [[UInt8]]) throws(UsageError) -> (Resource, [[UInt8]]) {
        let separator = [UInt8]("--".utf8)
        guard let first = words.first, first != separator else {
            throw UsageError("the resource is missing: redlock run [options] RESOURCE -- COMMAND")
        }
        let next = words.dropFirst().first.map { String(decoding: $0, as: UTF8.self) }
        if let next, next == "-c" || next == "--command" {
            throw UsageError("there is no option \(next); write RESOURCE -- sh -c 'COMMAND'")
        }
        let resources = words.prefix { $0 != separator }
        // A name cannot begin with a dash, because it would be an option in the first place.
        let stray = resources.dropFirst().first { $0.first == UInt8(ascii: "-") }
        guard resources.count < words.count, stray == nil else {
            let found = (stray ?? words.dropFirst().first).map {
                "not '\(String(decoding: $0, as: UTF8.self).withoutCredentials)'"
            }
            throw UsageError(
                "-- must follow the resource, \(found ?? "before the command"); options go before the resource")
        }
        let command = Array(words[(resources.count + 1)...])
        guard !command.isEmpty else { throw UsageError("the command is missing after --") }
        return (Resource(all: resources.map { Resource(bytes: $0) }), command)
    }
}
