import RedlockCommandSupport
import RedlockCore

/// A setting of the deployment or of the lock. The defaults are those of the library, and of Redis as it comes.
struct RunSetting: Sendable {
    let name: String
    /// Nil for a flag.
    let placeholder: String?
    let defaultValue: String
    let help: String
    let apply: @Sendable (SettingValue, inout SimulationOptions) throws -> Void

    var option: Option {
        guard let placeholder else { return Option(name, help: help) }
        return Option(name, value: .text(placeholder), help: "\(help) (\(defaultValue))")
    }

    /// In the order in which they are applied: `fencing` needs the number of `clients`.
    static let all = deployment + lock

    static let names = all.map(\.name) + (Load.options + randomness).map(\.name)

    static let deployment = [
        RunSetting(name: "nodes", placeholder: "N", defaultValue: "5", help: "independent nodes, at most 15") {
            value, options in
            options.nodes = try value.integer(in: 1...15)
            options.stores = Array(options.stores.prefix(options.nodes))
            options.nodeRates = Array(options.nodeRates.prefix(options.nodes))
        },
        RunSetting(
            name: "store", placeholder: "NAME", defaultValue: "redis",
            help: "redis, postgresql, mariadb or etcd; with redis+etcd, the nodes alternate"
        ) { value, options in
            let stores: [NodeStore] = try value.parts(separatedBy: "+").map { try $0.choice() }
            options.stores = stores == [.redis] ? [] : stores
        },
        RunSetting(
            name: "persistence", placeholder: "MODE", defaultValue: "rdb",
            help: "none, aof-everysec, aof-always, or rdb for a snapshot every 5 minutes"
        ) { value, options in
            options.persistence = try value.choice()
            options.snapshotPeriod = 300 * Format.second
        },
        RunSetting(name: "clients", placeholder: "N", defaultValue: "3", help: "client processes, at most 64") {
            value, options in
            options.clients = try value.integer(in: 1...64)
            options.clientRates = Array(options.clientRates.prefix(options.clients))
        },
        RunSetting(
            name: "latency", placeholder: "TIME", defaultValue: "1ms", help: "mean round trip; varies by up to 50 %"
        ) { value, options in
            // The mean round trip of a link is three times the delay, plus the jitter.
            options.delay = FaultSchedule.microseconds(try value.time(atLeast: Format.millisecond / 10) / 4)
            options.jitter = options.delay
        },
    ]

    private enum Algorithm: String, CaseIterable {
        case `default`
        case textbook
    }

    static let lock = [
        RunSetting(
            name: "lock", placeholder: "KIND", defaultValue: "default",
            help: "default, or textbook for Redlock without quarantine, reclaim and clock watch"
        ) { value, options in
            let isProtected = try value.choice() == Algorithm.default
            options.watchesClocks = isProtected
            options.setQuarantine(isProtected ? QuarantineTimes.standard.request.count : 0)
        },
        RunSetting(name: "ttl", placeholder: "TIME", defaultValue: "30s", help: "lifetime of a lease") {
            value, options in
            options.ttl = try value.time(atLeast: 100 * Format.millisecond)
        },
        RunSetting(
            name: "renew", placeholder: "on|off", defaultValue: "on", help: "renew leases automatically"
        ) { value, options in
            options.autoRenewing = try value.isOn() ? 1_000 : 0
        },
        RunSetting(
            name: "quarantine", placeholder: "TIME", defaultValue: "auto",
            help: "pause after a restart or a failover: a time, off, or auto for 3s with requests and 36s with jobs"
        ) { value, options in
            let words = ["off": 0, "auto": QuarantineTimes.standard.request.count]
            options.setQuarantine(try value.time(atLeast: Format.second, or: words))
        },
        RunSetting(
            name: "fencing", placeholder: nil, defaultValue: "off",
            help: "the protected resource checks fencing tokens; on or off with --vary"
        ) { value, options in
            options.fencedClients = try value.isOn() ? options.clients : 0
        },
        RunSetting(
            name: "clock-watch", placeholder: "on|off", defaultValue: "on", help: "renew when a node's clock gains"
        ) { value, options in
            options.watchesClocks = try value.isOn()
        },
        RunSetting(
            name: "drift-factor", placeholder: "N%", defaultValue: "1%", help: "allowed difference of clock rates"
        ) { value, options in
            options.driftPartsPerMillion = try value.percentage(in: 0...50, of: 1_000_000)
        },
        RunSetting(
            name: "node-timeout", placeholder: "TIME", defaultValue: "500ms", help: "time for a node to answer"
        ) { value, options in
            options.nodeTimeout = try value.time(atLeast: Format.millisecond, atMost: 60 * Format.second)
        },
        RunSetting(
            name: "connect-timeout", placeholder: "TIME", defaultValue: "2s", help: "time to connect to a node"
        ) { value, options in
            options.connectTimeout = try value.time(atLeast: Format.millisecond, atMost: 60 * Format.second)
        },
    ]

    static let randomness = [
        Option("seed", value: .text("N"), help: "seed of all random choices; the first one of many runs (1)"),
        Option(
            "profile", value: .choice("PROFILE", Profile.allCases.map(\.rawValue)),
            help: "for maintainers: draw the workload, the faults and unnamed settings at random: "
                + Profile.allCases.map(\.rawValue).alternatives),
        Option("mutant", value: .text("NAME"), help: "with --profile: add a bug of `mutants --list`"),
    ]
}

extension SimulationOptions {

    fileprivate mutating func setQuarantine(_ length: Int64) {
        quarantine = length
        recovery = QuarantineTimes(all: Nanoseconds(length)).recovery.count
    }
}
