import Redlock
import RedlockCommandSupport
import RedlockCore
import RedlockIO
import RedlockPlatform
import RedlockText

/// The arguments of `redlock run`.
struct RunOptions: Sendable {
    let nodes: Redlock.NodeList
    let ttl: Duration
    /// The time for which one renewal keeps the lease valid: the TTL, unless the quarantine covers less.
    let validity: Duration
    let wait: Duration
    var configuration = Redlock.Configuration()
    /// The exit code if another client holds the lock.
    let conflictExitCode: Int32
    let format: EventLog.Format
    /// The resource to lock, without the key prefix. May consist of several resource names.
    let resource: Resource
    /// The settings of `--once`, `--every` or `--schedule`; nil if none of these options is given.
    let once: OnceOptions?
    /// The minimum time to hold the lock (`--at-least`); nil for no minimum.
    let minimumHold: Duration?
    /// The lock kind for `--shared` or `--permits`; nil for an exclusive lock.
    private let sharing: LockKind<Lease>?
    /// The value for followers (`--announce`).
    private let announced: String?
    let command: [[UInt8]]
    let rules: Supervisor.Rules
    let descriptors = InheritedDescriptors()

    var kind: LockKind<Lease> {
        if rules.isLeader, sharing == nil, resource.all.count == 1 { return .leader(announcing: announced) }
        return sharing ?? minimumHold.map { .exclusive(holdingAtLeast: $0) } ?? .exclusive
    }
    /// The keys on the nodes: each resource name with the key prefix prepended.
    var keys: [[UInt8]] { resource.all.map { configuration.keyPrefixBytes + $0.bytes } }

    static let options: [Option] =
        [
            Option("ttl", value: .text("TIME"), help: "how long the lock outlives a crashed holder (30s)").orVariable(
                "REDLOCK_TTL"),
            Option(
                "wait", short: "w", value: .text("TIME"),
                help: "limit of each wait for the lock, or `forever` (ttl + 5s, at least 35s)"
            )
            .also("timeout"),
            Option(
                "nonblock", short: "n",
                help: "fail if the lock is held; still wait for a quarantine to end or for a retry"
            ).also(
                "nb"),
            Option(
                "conflict-exit-code", short: "E", value: .text("CODE"),
                help: "exit code if the lock is held, 0 to 255 (75)"),
            Option("exclusive", short: "x", help: "take an exclusive lock (the default)"),
            Option("shared", short: "s", help: "share the lock with other --shared commands only"),
            Option("permits", value: .text("COUNT"), help: "allow up to COUNT holders at a time"),
            Option("fencing", help: "get a fencing token in REDLOCK_FENCING_TOKEN"),
            Option("at-least", value: .text("TIME"), help: "hold the lock this long, even after an exit or a crash"),
            Option(
                "max-hold", value: .text("TIME"),
                help: "maximum time to hold the lock; COMMAND is stopped before this limit (no limit)"),
        ].under("The lock") + OnceOptions.options.under("A job that runs once, on one of many machines")
        + [
            Option("forever", help: "wait indefinitely; restart COMMAND after a lost lock"),
            Option(
                "announce", value: .text("TEXT"),
                help: "with --forever: show TEXT, such as a URL, to followers and in `status` (up to 1024 bytes)"
            ).allowingURL,
            Option(
                "grace", value: .text("TIME"),
                help:
                    "time from SIGTERM to SIGKILL, which comes before the lock expires; up to half of the lease (a tenth: 3s)"
            ),
            Option("signal-all", help: "forward SIGTERM and SIGINT to all descendants"),
            Option("release-at-exit", help: "release when COMMAND exits, even if descendants remain"),
            Option(
                "trust-exit-code",
                help: "treat exit code 0 as success even after SIGTERM, unless leftover processes had to be stopped"),
            ClientOptions.holder,
            Option("json", help: "print events to standard error as lines of JSON"),
            Option("verbose", short: "v", help: "print events to standard error as lines of text"),
        ].under("The command") + ClientOptions.options
        + [.missing("command", short: "c", replacement: "use RESOURCE -- sh -c 'COMMAND'")]

    /// The text that follows the options in the help.
    static let notes = """
        TIME: seconds, or 500ms, 1.5m, 2h, 1d
        URL: redis[s]://[user:password@]host[:port][/db], redis+sentinel://a,b,c/NAME
        exit: COMMAND's code, 128 + n for signal n; 64 wrong arguments, 69 no quorum,
          70 no attempts left, 71 system error, 75 lock held, 76 lost or --max-hold,
          77 done or skipped, 126 or 127 not started
        """

    /// The valid range of `--max-hold` and `--at-least`: from the library's minimum to thirty years.
    private static let holdLimits = Redlock.Configuration.shortestMaximumHold...ClientOptions.forever

    init(_ arguments: Arguments) throws(UsageError) {
        configuration = try ClientOptions.configuration(arguments)
        ttl = configuration.ttl
        let isForever = arguments.has("forever")
        minimumHold = try arguments.time("at-least", Self.holdLimits)
        sharing = try Self.sharing(arguments)
        announced = arguments.value("announce")
        try Self.checkCombinations(arguments)
        wait = try isForever ? ClientOptions.forever : ClientOptions.wait(arguments, ttl: ttl)
        conflictExitCode = Int32(
            try arguments.number("conflict-exit-code", 0...255, otherwise: Int(ExitCode.heldByAnother)))
        configuration.maximumHold = try arguments.time("max-hold", Self.holdLimits)
        validity = min(ttl, Duration(configuration.settings.reliance))
        // A lock that cannot be renewed is reported as lost `lossMargin` before it expires, so the grace fits into
        // that.
        let lease = min(validity, configuration.maximumHold ?? ttl)
        let grace = try arguments.time("grace") ?? lease / 10
        try Self.check(grace: grace, in: configuration)
        if grace > lease / 10 { configuration.lossMargin = grace }
        configuration.fencing = arguments.has("fencing")
        format = arguments.has("json") ? .json : arguments.has("verbose") ? .text : .quiet
        let (resource, command) = try Self.resourceAndCommand(arguments.operands)
        self.resource = resource
        self.command = command
        let needingOneResource = ["shared", "permits", "at-least", "announce"] + OnceOptions.names
        if resource.all.count > 1, let other = needingOneResource.first(where: arguments.has) {
            throw UsageError("--\(other) cannot be combined with several resources; specify only one")
        }
        once = try OnceOptions(arguments)
        guard conflictExitCode != 0 || !arguments.has("once") else {
            throw UsageError(
                "--conflict-exit-code 0 cannot be combined with --once, where exit code 0 means that the run is done; use another code"
            )
        }
        // Whether the nodes will record the run as done if it succeeds. They do if this `redlock run`, or one that
        // started it, has `--once`, `--every` or `--schedule`.
        let isRecorded = once != nil || environmentVariable(RunCommand.runVariable) != nil
        rules = Supervisor.Rules(
            grace: grace, isLeader: isForever, releasesAtExit: arguments.has("release-at-exit"),
            signalsAll: arguments.has("signal-all"), trustsExitCode: !isRecorded || arguments.has("trust-exit-code"))
        nodes = try NodeOptions.list(arguments)
    }

    /// Throws if the grace takes more than half of the lease, which needs the other half for its renewals.
    private static func check(grace: Duration, in configuration: Redlock.Configuration) throws(UsageError) {
        let needed = Nanoseconds(grace * 2)
        let quarantine = QuarantineLength.covering(needed).full
        let changes = [
            Nanoseconds(configuration.ttl) < needed ? "--ttl \(needed.secondsRoundedUp)s" : nil,
            configuration.maximumHold ?? grace * 2 < grace * 2 ? "--max-hold \(needed.secondsRoundedUp)s" : nil,
            configuration.settings.reliance < needed
                ? "--quarantine \(quarantine.secondsRoundedUp)s in all clients" : nil,
        ].compactMap(\.self)
        guard changes.isEmpty else {
            throw UsageError(
                "--grace may take only half of the lease, because the command must stop before the lock expires. "
                    + "Shorten it, or use \(changes.joined(separator: " and "))")
        }
    }

    /// Parses `--shared` and `--permits`. Returns nil for an exclusive lock.
    private static func sharing(_ arguments: Arguments) throws(UsageError) -> LockKind<Lease>? {
        if let count = try arguments.number("permits", LockKind<Lease>.permits) { return .permit(of: count) }
        return arguments.has("shared") ? .shared : nil
    }

    /// Throws if mutually exclusive options are combined.
    private static func checkCombinations(_ arguments: Arguments) throws(UsageError) {
        let isOnce = OnceOptions.names.contains(where: arguments.has)
        if isOnce, arguments.has("at-least") {
            throw UsageError(
                "--at-least cannot be combined with a job that runs once: the job record already prevents a second run")
        }
        for mode in ["shared", "permits"] where arguments.has(mode) {
            for other in ["exclusive", "shared", "permits", "at-least", "fencing", "announce"] + OnceOptions.names
            where other != mode && arguments.has(other) {
                throw UsageError("--\(other) cannot be combined with --\(mode): they require different kinds of lock")
            }
        }
        if let text = arguments.value("announce"), Array(text.utf8).nodeScheme != nil,
            text.contains("@") || text.lowercased().contains("password=")
        {
            throw UsageError("--announce is shown to all clients; remove the user and the password from the URL")
        }
        if arguments.has("announce"), !arguments.has("forever") { throw UsageError("--announce needs --forever") }
        let excludedByForever = ["wait", "nonblock", "release-at-exit", "at-least"] + OnceOptions.names
        if arguments.has("forever"), let other = excludedByForever.first(where: arguments.has) {
            throw UsageError("--\(other) cannot be combined with --forever, which always waits for the lock")
        }
    }

    /// Splits the operands at the first `--` into the resources and the command.
    private static func resourceAndCommand(_ words: [[UInt8]]) throws(UsageError) -> (Resource, [[UInt8]]) {
        let separator = [UInt8]("--".utf8)
        guard let first = words.first, first != separator else {
            throw UsageError("the resource is missing: redlock run [options] RESOURCE -- COMMAND")
        }
        let next = words.dropFirst().first.map { String(decoding: $0, as: UTF8.self) }
        if let next, next == "-c" || next == "--command" {
            throw UsageError("unknown option \(next); use RESOURCE -- sh -c 'COMMAND'")
        }
        let resources = words.prefix { $0 != separator }
        // Options must come before the resources. So a later word that begins with a dash is reported as a misplaced
        // option, instead of being used as a resource name.
        let stray = resources.dropFirst().first { $0.first == UInt8(ascii: "-") }
        guard resources.count < words.count, stray == nil else {
            let found = (stray ?? words.dropFirst().first).map {
                "found '\(String(decoding: $0, as: UTF8.self).withoutCredentials)'"
            }
            throw UsageError(
                "expected '--' after the resource, \(found ?? "followed by the command"); options go before the resource"
            )
        }
        let command = Array(words[(resources.count + 1)...])
        guard !command.isEmpty else { throw UsageError("the command is missing after --") }
        try Arguments.refuseURLs(resources + [command[0]])
        return (Resource(all: resources.map { Resource(bytes: $0) }), command)
    }
}
