import Logging
import Redlock

/// The settings of this service, from its environment.
struct Settings: Sendable {
    /// A setting that is missing or wrong. The text names it, and shows no password.
    struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    /// `REDLOCK_NODES`: URLs, separated by commas or line breaks.
    let nodes: [String]
    /// `REDLOCK_KEY_PREFIX`: put before the names of locks. Default: nothing.
    let keyPrefix: String
    /// `REDLOCK_QUARANTINE`: `off` in tests, so that new nodes grant at once. Default `on`.
    let quarantine: Redlock.Configuration.Quarantine
    /// `REPORT_INTERVAL_S`: seconds from report to report, 1 to 86,400. Default 60.
    let interval: Duration
    /// `PORT`: where probes and metrics are served. Default 8080.
    let port: UInt16
    /// `LOG_LEVEL`: `trace`, `debug`, `info`, `notice`, `warning`, `error` or `critical`. Default `info`.
    let logLevel: Logger.Level

    init(_ environment: [String: String]) throws {
        nodes = try Redlock.nodes(inList: environment["REDLOCK_NODES"] ?? "", named: "REDLOCK_NODES")
        guard !nodes.isEmpty else { throw Failure(description: "REDLOCK_NODES is missing: redis://host,redis://host…") }
        keyPrefix = environment["REDLOCK_KEY_PREFIX"] ?? ""
        quarantine = try Self.value(of: "REDLOCK_QUARANTINE", in: environment, "on or off", default: .on) {
            Redlock.Configuration.Quarantine(rawValue: $0)
        }
        let seconds = try Self.value(of: "REPORT_INTERVAL_S", in: environment, "1 to 86400", default: 60) {
            Int($0).flatMap { (1...86_400).contains($0) ? $0 : nil }
        }
        interval = .seconds(seconds)
        port = try Self.value(of: "PORT", in: environment, "0 to 65535", default: 8_080) { UInt16($0) }
        logLevel = try Self.value(of: "LOG_LEVEL", in: environment, "a level such as info", default: .info) {
            Logger.Level(rawValue: $0)
        }
    }

    /// What the lock needs to know, without observers.
    var configuration: Redlock.Configuration {
        var configuration = Redlock.Configuration()
        configuration.keyPrefix = keyPrefix
        configuration.quarantine = quarantine
        return configuration
    }

    private static func value<Value>(
        of name: String, in environment: [String: String], _ range: String, default value: Value,
        _ read: (String) -> Value?
    ) throws -> Value {
        guard let text = environment[name], !text.isEmpty else { return value }
        guard let value = read(text) else { throw Failure(description: "\(name) is '\(text)'; it must be \(range)") }
        return value
    }
}
