import Redlock
import RedlockCommandSupport
import RedlockPlatform

/// The options of all subcommands that hold locks, and the settings that they mean.
enum ClientOptions {
    static let maximumTTL = Option("max-ttl", .text("TIME"), "highest TTL of any client (15s)").orVariable(
        "REDLOCK_MAX_TTL")
    static let options =
        NodeOptions.options
        + [
            maximumTTL,
            Option("quarantine", .text("on|off"), "off if nodes never lose locks (on)").orVariable(
                "REDLOCK_QUARANTINE"),
            Option("node-timeout", .text("TIME"), "time for an answer (500ms)").orVariable("REDLOCK_NODE_TIMEOUT"),
        ].under(NodeOptions.heading)
    static let holder = Option("holder", .text("TEXT"), "name on the nodes, after host and process")
    /// Thirty years.
    static let forever = Duration.seconds(262_800 * 3_600)

    static func configuration(_ arguments: Arguments) throws(UsageError) -> Redlock.Configuration {
        var configuration = Redlock.Configuration()
        configuration.ttlLimits = try ttlLimits(arguments)
        if let time = try arguments.time("node-timeout", Redlock.Configuration.nodeTimeoutLimits) {
            configuration.nodeTimeout = time
            // A handshake takes several round trips.
            configuration.connectTimeout = min(max(configuration.connectTimeout, time * 4), .seconds(60))
        }
        configuration.tls = try NodeOptions.tls(arguments)
        configuration.keyPrefixBytes = arguments.bytes("key-prefix") ?? []
        configuration.partitions = try NodeOptions.keySpaces(arguments).count
        configuration.quarantine = try quarantine(arguments)
        configuration.holder = arguments.value("holder").map { .process(adding: $0) } ?? .process
        return configuration
    }

    static func ttlLimits(_ arguments: Arguments) throws(UsageError) -> ClosedRange<Duration> {
        let usual = Redlock.Configuration().ttlLimits
        let longest = try arguments.time("max-ttl", usual.lowerBound...Redlock.Configuration.maximumTTLLimit)
        return usual.lowerBound...(longest ?? usual.upperBound)
    }

    static func quarantine(_ arguments: Arguments) throws(UsageError) -> Redlock.Configuration.Quarantine {
        guard let word = arguments.value("quarantine") else { return .on }
        guard let quarantine = Redlock.Configuration.Quarantine(rawValue: word) else {
            throw UsageError(
                "\(arguments.source(of: "quarantine")) is '\(word.excerpt())'; it must be on or off. --max-ttl sets its length"
            )
        }
        return quarantine
    }

    /// The TTL of a new lock.
    ///
    /// - Parameter hint: The end of the message if the TTL is out of its range.
    static func ttl(
        _ arguments: Arguments, _ configuration: Redlock.Configuration, hint: String = ""
    ) throws(UsageError) -> Duration {
        let ttl = try arguments.time("ttl") ?? .seconds(10)
        guard configuration.ttlLimits.contains(ttl) else {
            throw UsageError(
                "--ttl is \(ttl.argument); it must be from \(configuration.ttlLimits.lowerBound.argument) to "
                    + "\(configuration.ttlLimits.upperBound.argument), which --max-ttl can raise\(hint)")
        }
        return ttl
    }

    /// How long to wait for a lock.
    static func wait(_ arguments: Arguments) throws(UsageError) -> Duration {
        guard !arguments.has("nonblock") || !arguments.has("wait") else {
            throw UsageError("give either --nonblock or --wait: --nonblock is the same as --wait 0s")
        }
        if arguments.value("wait") == "forever" { return forever }
        return arguments.has("nonblock") ? .zero : try arguments.time("wait") ?? .seconds(30)
    }
}
