import RedlockCommandSupport
import RedlockCore

/// A setting in a run description, which sets a part of the ``SimulationOptions``. The defaults match the defaults of
/// the library and of Redis.
struct RunSetting: Sendable {
    let name: String
    let apply: @Sendable (SettingValue, inout SimulationOptions) throws -> Void
    /// The value that comes closest to these options.
    let write: @Sendable (SimulationOptions) -> String
    /// Nil for a maintainers' setting, which only a file can have.
    private(set) var option: Option?
    private(set) var defaultValue: String?
    /// The users' setting that this one refines. An option of that name replaces both.
    private(set) var refined: String?

    init<Value>(
        _ name: String, as notation: Notation<Value>, get: @escaping @Sendable (SimulationOptions) -> Value,
        set: @escaping @Sendable (inout SimulationOptions, Value) throws -> Void
    ) {
        self.name = name
        apply = { try set(&$1, notation.read($0)) }
        write = { notation.write(get($0)) }
    }

    init<Value>(
        _ name: String, for path: any WritableKeyPath<SimulationOptions, Value> & Sendable, as notation: Notation<Value>
    ) {
        self.init(name, as: notation, get: { $0[keyPath: path] }, set: { $0[keyPath: path] = $1 })
    }

    func refining(_ name: String) -> RunSetting {
        var setting = self
        setting.refined = name
        return setting
    }

    private func forUsers(_ placeholder: String, default value: String, help: String) -> RunSetting {
        var setting = self
        setting.option = Option(name, value: .text(placeholder), help: "\(help) (\(value))")
        setting.defaultValue = value
        return setting
    }
}

extension RunSetting {
    /// In the order in which they are applied: `fencing` needs the number of `clients`. The workload and the
    /// ``details`` follow.
    static let all = deployment + lock + textbook

    static let names =
        all.map(\.name) + (Load.options + randomness).map(\.name) + details.map(\.name) + [
            "heal", "end", "simulated-only", "recovery",
        ]

    static let deployment = [
        RunSetting("nodes", as: .number(in: 1...15), get: { $0.nodes }) { options, count in
            options.nodes = count
            options.stores = Array(options.stores.prefix(count))
            options.nodeRates = Array(options.nodeRates.prefix(count))
        }.forUsers("N", default: "5", help: "independent nodes, spread over three zones; at most 15"),
        RunSetting("store", as: Notation<NodeStore>.word.list(separatedBy: "+"), get: { $0.stores }) {
            options, stores in
            options.stores = stores == [.redis] ? [] : stores
        }.forUsers(
            "NAME", default: "redis", help: "redis, postgresql, mariadb or etcd; with redis+etcd, the nodes alternate"),
        RunSetting("persistence", as: .word, get: { $0.persistence }) { options, persistence in
            options.persistence = persistence
            options.snapshotPeriod = 300 * Format.second
        }.forUsers(
            "MODE", default: "rdb", help: "none, aof-everysec, aof-always, or rdb for a snapshot every 5 minutes"),
        RunSetting("clients", as: .number(in: 1...64), get: { $0.clients }) { options, count in
            options.clients = count
            options.clientRates = Array(options.clientRates.prefix(count))
        }.forUsers("N", default: "3", help: "client processes, at most 64"),
        RunSetting("latency", as: .time(atLeast: 4_000, atMost: SettingValue.longestTime), get: { 4 * $0.delay }) {
            options, roundTrip in
            // The mean round trip of a link is three times the delay, plus the jitter.
            options.delay = FaultSchedule.microseconds(roundTrip / 4)
            options.jitter = options.delay
        }.forUsers("TIME", default: "1ms", help: "mean round trip; varies by up to 50 %"),
    ]

    private static let timeout = Notation.time(atLeast: Format.millisecond, atMost: 60 * Format.second)

    static let lock = [
        RunSetting("lock", for: \.lock, as: .word)
            .forUsers(
                "KIND", default: "swift-redlock",
                help: "this library, or textbook for the algorithm of the Redis documentation"),
        RunSetting("ttl", for: \.ttl, as: .time(atLeast: 10 * Format.millisecond, atMost: SettingValue.longestTime))
            .forUsers("TIME", default: "30s", help: "lifetime of a lease"),
        RunSetting("short-timeouts", as: .onOff, get: { $0.hasShortTimeouts }) { options, isOn in
            if isOn { options.shortenTimes(ttl: options.ttl) }
        },
        RunSetting("renew", as: .onOff, get: { $0.autoRenewing > 0 }) { options, isOn in
            options.autoRenewing = isOn ? 1_000 : 0
        }.forUsers("on|off", default: "on", help: "renew leases automatically"),
        RunSetting(
            "quarantine", for: \.quarantine,
            as: .time(
                atLeast: Format.second, atMost: SettingValue.longestTime,
                or: ["off": 0, "auto": SimulationOptions.automatic])
        ).forUsers(
            "TIME", default: "auto",
            help: "pause after a node has lost data: a time, off, or auto for 36s"),
        RunSetting("fencing", as: .onOff, get: { $0.fencedClients > 0 }) { options, isOn in
            options.fencedClients = isOn ? options.clients : 0
        }.forUsers("on|off", default: "off", help: "the protected resource checks fencing tokens"),
        RunSetting("clock-watch", for: \.watchesClocks, as: .onOff)
            .forUsers("on|off", default: "on", help: "renew when a node's clock runs ahead"),
        RunSetting("drift-factor", for: \.driftPartsPerMillion, as: .driftFactor)
            .forUsers("N%", default: "1%", help: "allowed difference of clock rates"),
        RunSetting("node-timeout", for: \.nodeTimeout, as: timeout)
            .forUsers("TIME", default: "500ms", help: "time until a node's reply counts as late"),
        RunSetting("connect-timeout", for: \.connectTimeout, as: timeout)
            .forUsers("TIME", default: "2s", help: "timeout for connecting to a node"),
    ]

    static let textbook = [
        RunSetting("quorum", for: \.textbook.quorum, as: .quorum)
            .forUsers("N", default: "majority", help: "nodes that must grant or renew a lock"),
        RunSetting("retry-delay", for: \.textbook.retryDelay, as: .timeRange)
            .forUsers("TIME", default: "0s..0.2s", help: "time between attempts: fixed, or a range for random jitter"),
    ]

    static let randomness = [
        Option("seed", value: .text("N"), help: "random seed; with several runs, the first seed (1)"),
        Option("profile", value: .choice("PROFILE", Profile.allCases.map(\.rawValue)), help: "generate a random run")
            .hidden(),
        Option("mutant", value: .text("NAME"), help: "inject a bug from `mutants --list`").hidden(),
    ]
}
