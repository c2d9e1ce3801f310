import Redlock
import RedlockCommandSupport
import RedlockCore
import RedlockPlatform

/// The options of all subcommands that hold locks, and their conversion to a client configuration.
enum ClientOptions {
    static let quarantine = Option(
        "quarantine", value: .text("TIME|off"),
        help: "pause after a node may have lost locks; the same in all clients (36s)"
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
    /// The duration that stands for "forever": thirty years.
    static let forever = Duration.seconds(262_800 * 3_600)

    static func configuration(_ arguments: Arguments) throws(UsageError) -> Redlock.Configuration {
        var configuration = try NodeOptions.configuration(arguments)
        configuration.holder = arguments.value("holder").map { .process(adding: $0) } ?? .process
        configuration.waitsOutQuarantine = true
        return configuration
    }

    /// Returns the maximum time to wait for a lock. The default is max(`ttl`, default TTL) + 5 s, so that the lock of a
    /// crashed holder has time to expire.
    static func wait(_ arguments: Arguments, ttl: Duration) throws(UsageError) -> Duration {
        guard !arguments.has("nonblock") || !arguments.has("wait") else {
            throw UsageError("--nonblock cannot be combined with --wait; --nonblock is the same as --wait 0s")
        }
        if arguments.value("wait") == "forever" { return forever }
        return arguments.has("nonblock")
            ? .zero : try arguments.time("wait") ?? max(ttl, Redlock.Configuration().ttl) + .seconds(5)
    }
}
