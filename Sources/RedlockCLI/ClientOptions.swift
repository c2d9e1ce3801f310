import Redlock
import RedlockCommandSupport
import RedlockCore
import RedlockPlatform

/// The options of all subcommands that hold locks, and the settings that they mean.
enum ClientOptions {
    static let quarantine = Option(
        "quarantine", value: .text("TIME|off"), help: "wait after a node loses data (36-66s; 3s if the node looks new)"
    )
    .orVariable(
        "REDLOCK_QUARANTINE")
    static let options =
        NodeOptions.options
        + [
            quarantine,
            Option("node-timeout", value: .text("TIME"), help: "time until a node's reply counts as late (500ms)")
                .orVariable(
                    "REDLOCK_NODE_TIMEOUT"),
            Option("connect-timeout", value: .text("TIME"), help: "time to connect and authenticate (2s)").orVariable(
                "REDLOCK_CONNECT_TIMEOUT"),
        ].under(NodeOptions.heading)
    static let holder = Option("holder", value: .text("TEXT"), help: "label added to the holder's host and pid")
    /// Thirty years.
    static let forever = Duration.seconds(262_800 * 3_600)

    static func configuration(_ arguments: Arguments) throws(UsageError) -> Redlock.Configuration {
        var configuration = Redlock.Configuration()
        configuration.automaticQuarantine.request = configuration.automaticQuarantine.job
        configuration.workload = .job
        configuration.logsWarnings = false
        if let time = try arguments.time("node-timeout", Redlock.Configuration.nodeTimeoutLimits) {
            configuration.nodeTimeout = time
        }
        if let time = try arguments.time("connect-timeout", Redlock.Configuration.nodeTimeoutLimits) {
            configuration.connectTimeout = time
        }
        configuration.tls = try NodeOptions.tls(arguments)
        configuration.keyPrefixBytes = arguments.bytes("key-prefix") ?? []
        configuration.partitions = try NodeOptions.keySpaces(arguments).count
        configuration.quarantine = try quarantine(arguments)
        configuration.holder = arguments.value("holder").map { .process(adding: $0) } ?? .process
        return configuration
    }

    static func quarantine(_ arguments: Arguments) throws(UsageError) -> Redlock.Configuration.Quarantine {
        guard let word = arguments.value("quarantine") else { return .automatic }
        guard word != "off" else { return .off }
        guard let length = try? arguments.time("quarantine", Redlock.Configuration.quarantineLimits) else {
            throw UsageError(
                "\(arguments.source(of: "quarantine")) is '\(word.withoutCredentials)'; it must be off, or a time from 1s to 25h"
            )
        }
        return .fixed(length)
    }

    /// The TTL of a new lock.
    static func ttl(_ arguments: Arguments) throws(UsageError) -> Duration {
        try arguments.time("ttl", Redlock.Configuration.ttlLimits) ?? Redlock.defaultTTL
    }

    /// How long to wait for a lock. The default outlasts a dead holder with this TTL or the default one.
    static func wait(_ arguments: Arguments, ttl: Duration) throws(UsageError) -> Duration {
        guard !arguments.has("nonblock") || !arguments.has("wait") else {
            throw UsageError("--nonblock cannot be combined with --wait; --nonblock is the same as --wait 0s")
        }
        if arguments.value("wait") == "forever" { return forever }
        return arguments.has("nonblock")
            ? .zero : try arguments.time("wait") ?? max(ttl, Redlock.defaultTTL) + .seconds(5)
    }
}
