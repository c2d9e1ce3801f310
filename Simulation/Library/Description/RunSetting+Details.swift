import RedlockCommandSupport
import RedlockPlatform
import RedlockText

// Settings for maintainers. With these settings, a file can describe any run that a random profile can generate.
// ``SimulationOptions`` explains each setting.

extension RunSetting {
    static let details = ofDeployment + ofClients + ofWorkers

    private static let ofDeployment: [RunSetting] = [
        RunSetting("snapshot-period", for: \.snapshotPeriod, as: .time(atLeast: 1_000)).refining("persistence"),
        RunSetting("aligned-syncs", for: \.alignsSyncs, as: .onOff),
        RunSetting("log-time", for: \.logTime, as: .time()),
        RunSetting("durable", for: \.declaresDurable, as: .onOff),
        RunSetting("replicas", for: \.replicas, as: .word),
        RunSetting("denies-subscriptions", for: \.deniesSubscriptions, as: .onOff),
        RunSetting("lying-queues", for: \.lyingQueues, as: .number(in: 0...15)),
        RunSetting("jitter", for: \.jitter, as: .time()).refining("latency"),
        RunSetting("two-sites", for: \.twoSites, as: .onOff),
        RunSetting("node-clock-rates", for: \.nodeRates, as: Notation.clockRate.list()),
        RunSetting("client-clock-rates", for: \.clientRates, as: Notation.clockRate.list()),
        RunSetting("wall-skew", for: \.wallSkew, as: .time()),
        RunSetting("views", for: \.views, as: Notation.indices().list(separatedBy: " ")),
        RunSetting("rollout", for: \.rollout, as: Rollout.notation.optional),
    ]

    private static let ofClients: [RunSetting] = [
        RunSetting("backoff", for: \.retryDelay, as: .time(atLeast: Format.millisecond)),
        RunSetting("backoff-jitter", for: \.retryJitter, as: .time()),
        RunSetting("fallback-delay", for: \.fallbackDelay, as: .time(atLeast: Format.millisecond)),
        RunSetting("loss-margin", for: \.lossMargin, as: .time(or: ["auto": SimulationOptions().lossMargin])),
        RunSetting("in-flight-limit", for: \.inFlightLimit, as: .number(in: 0...64)),
        RunSetting("write-delay", for: \.writeDelay, as: .time()),
        RunSetting(
            "process-lifetime", for: \.processLifetime, as: .time(atLeast: 100 * Format.millisecond, or: ["forever": 0])
        ),
        RunSetting("job-clients", for: \.jobClients, as: .number(in: 0...64)),
        RunSetting("fenced-clients", for: \.fencedClients, as: .number(in: 0...64)).refining("fencing"),
        RunSetting("foreign-clients", for: \.foreignClients, as: .number(in: 0...64)),
        RunSetting("followers", for: \.hasFollowers, as: .onOff),
        RunSetting("client-settings", for: \.clientSettings, as: ClientSettings.notation.list(separatedBy: " ")),
    ]

    private static let ofWorkers: [RunSetting] = [
        RunSetting("workers", for: \.workersPerClient, as: .number(in: 1...Load.concurrencyLimit)),
        RunSetting("uses", for: \.uses, as: Notation<ResourceUse>.word.list()),
        RunSetting("permits", for: \.permits, as: .number(in: 1...64)),
        RunSetting("readers", for: \.readers, as: .percentage()),
        RunSetting("has-capacity", for: \.hasCapacity, as: .onOff),
        RunSetting("longest-hold", for: \.hold, as: .time(atLeast: 1_000)),
        RunSetting("longest-think", for: \.think, as: .time()),
        RunSetting("longest-wait", for: \.wait, as: .time()),
        RunSetting("check-to-write", for: \.checkToWrite, as: .time(atLeast: 1_000)),
        RunSetting("renewing", for: \.autoRenewing, as: .percentage()).refining("renew"),
        RunSetting("cancelled", for: \.cancelled, as: .percentage()),
        RunSetting("with-max-hold", for: \.maximumHolds, as: .percentage()),
        RunSetting("with-max-attempts", for: \.maximumAttempts, as: .percentage()),
        RunSetting("with-body", for: \.bodies, as: .percentage()),
        RunSetting("other-extensions", for: \.otherExtensions, as: .percentage()),
        RunSetting("late-writes", for: \.lateWrites, as: .percentage()),
    ]
}

extension ClientSettings {
    /// `ttl=2s,quarantine=5s`, or `-` for a client with the settings of the run.
    fileprivate static let notation = Notation<ClientSettings>(
        read: { value in
            var settings = ClientSettings()
            for pair in value.parts(separatedBy: ",") where pair.text != "-" {
                let sides = pair.parts(separatedBy: "=")
                guard sides.count == 2, let field = fields.first(where: { $0.name == sides[0].text }) else {
                    throw pair.error(expected: "like ttl=2s, for \(fields.map(\.name).alternatives)")
                }
                settings[keyPath: field.path] = try field.notation.read(sides[1])
            }
            return settings
        },
        write: { settings in
            let pairs = fields.compactMap { field in
                settings[keyPath: field.path].map { "\(field.name)=\(field.notation.write($0))" }
            }
            return pairs.isEmpty ? "-" : pairs.joined(separator: ",")
        })

    private static var fields: [(name: String, path: WritableKeyPath<Self, Int64?>, notation: Notation<Int64>)] {
        [
            ("ttl", \.ttl, .time(atLeast: 3 * Format.millisecond)),
            ("node-timeout", \.nodeTimeout, .time(atLeast: Format.millisecond)),
            ("fallback-delay", \.fallbackDelay, .time(atLeast: Format.millisecond)),
            ("quarantine", \.quarantine, .time(atLeast: Format.second)),
            ("drift-factor", \.driftPartsPerMillion, .driftFactor),
        ]
    }
}

extension Rollout {
    private static let nodes = Notation.indices()
    private static let times = Notation.time().list()

    fileprivate static let notation = Notation<Rollout>(
        read: { value in
            let words = value.parts(separatedBy: " ")
            guard words.count == 7, [1, 3, 5].map({ words[$0].text }) == ["to", "both-at", "new-at"] else {
                throw value.error(expected: "like 1-3 to 3-5 both-at 1s,2s new-at 8s,9s")
            }
            return try Rollout(
                old: nodes.read(words[0]), new: nodes.read(words[2]), bothAt: times.read(words[4]),
                newAt: times.read(words[6]))
        },
        write: {
            "\(nodes.write($0.old)) to \(nodes.write($0.new)) both-at \(times.write($0.bothAt)) new-at \(times.write($0.newAt))"
        })
}

extension SimulationOptions {
    /// Throws if the maintainers' settings contradict each other, or the deployment.
    func checkDetails() throws {
        let lists = views + [rollout?.old, rollout?.new].compactMap { $0 }
        let times = [rollout?.bothAt, rollout?.newAt].compactMap { $0 }
        let arePlain = uses.allSatisfy { $0 == .plain }
        let rules = [
            (lists.joined().allSatisfy { $0 < nodes }, "`views` and `rollout` must name nodes from 1 to \(nodes)"),
            (times.allSatisfy { $0.count == clients }, "`rollout` needs its times for each of the \(clients) clients"),
            (views.isEmpty || rollout == nil, "give either `views` or `rollout`"),
            (
                uses.count <= min(resources, UInt32.bitWidth),
                "`uses` must have at most one word for each lock, and at most 32"
            ),
            (arePlain || stores.isEmpty && lock == .library, "`uses` needs Redis nodes and --lock swift-redlock"),
            (!hasFollowers || arePlain && lock == .library, "`followers` needs plain locks and --lock swift-redlock"),
            (load != nil || workersPerClient <= 26, "`workers` must be at most 26 for this workload"),
        ]
        if let broken = rules.first(where: { !$0.0 }) { throw UsageError(broken.1) }
    }
}
