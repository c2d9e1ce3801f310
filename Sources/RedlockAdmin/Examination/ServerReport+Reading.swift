internal import RedlockCore
internal import RedlockRedis

// Parses a node's replies into a `ServerReport`. The only judgement made here is whether the node can vote, which is
// decided exactly as in a client.

extension ServerReport {
    /// Builds the report from a Redis server's raw replies.
    ///
    /// - Parameter policy: The policy of the lock's clients.
    init(_ answers: NodeAnswers, policy: Policy) {
        self.init()
        let info = ServerInfoReader.info(in: answers.infoReplies + answers.info)
        read(info)
        persistence = Persistence(info, settings: answers.info.last)
        durability = answers.isOneOfSeveral ? .replicated : .init(answers.infoReplies + answers.durability)
        isDeclaredDurable = answers.isDeclaredDurable
        memory = Memory(info)
        loop = LoopUse(info)
        roundTrip = RoundTrip(answers.clock)
        clock = ClockOffset(answers.clock)
        permissions = answers.permissions.map { PermissionVerdict($0) }
        fencingError = answers.fencing?.errorText
        refusal = Self.refusal(answers)
        access = Self.access(answers)
        security = Security(answers)
        readHandshake(answers, policy: policy)
    }

    private mutating func read(_ info: InfoText) {
        version = Version(info)
        mode = info.mode.flatMap { Mode(rawValue: String($0)) }
        isReplica = info.isReplica
        replicas = info.number("connected_slaves")
        // Distrust the replica count if INFO has neither a replication ID nor a replica entry. Some managed services
        // omit both, and report a fake count.
        hidesReplicas = replicas == nil || info["master_replid"] == nil && info["slave0"] == nil
        needsReplicas = info["min_slaves_good_slaves"] != nil
        runID = (info["run_id"] ?? info["master_replid"]).map { InfoText.printable($0) }
        uptime = info.number("uptime_in_seconds").flatMap {
            (0...Self.longestUptimeSeconds).contains($0) ? .seconds($0) : nil
        }
    }

    /// The maximum plausible uptime: 100 years.
    private static let longestUptimeSeconds: Int64 = 3_153_600_000

    private mutating func readHandshake(_ answers: NodeAnswers, policy: Policy) {
        do throws(ServerInfoReader.NotReady) {
            guard case .server(var serverInfo) = try ServerInfoReader.handshake(answers.infoReplies) else { return }
            if isDeclaredDurable { serverInfo.durability = durability }
            check(serverInfo, at: answers.answeredAt, policy: policy)
        } catch {
            notReady = error
        }
    }

    /// Evaluates the server info in the same way as a newly connected client, and stores the resulting quarantine
    /// state.
    mutating func check(_ serverInfo: ServerInfo, at now: Instant, policy: Policy) {
        quarantine = FirstContact(with: serverInfo, at: now, policy: policy).quarantine
        if let quarantine { quarantineLeft = quarantine.until - now }
        clockProblem = serverInfo.clockProblem
        hasMarker = serverInfo.ownMarker != nil
        identityProblem = serverInfo.identityProblem
    }

    /// Determines whether a password is needed to acquire and delete locks. Returns nil if that is unknown.
    ///
    /// If the URL has a password, the doctor also connects without it. The result is nil if that connection gets no
    /// reply or is rejected. If the URL has no password, the result is nil unless the trial `DEL` was permitted.
    private static func access(_ answers: NodeAnswers) -> Access? {
        guard answers.hasPassword else {
            guard let reply = answers.trialReply(for: "+del") else { return nil }
            return PermissionVerdict(reply) == .granted ? .noPassword : nil
        }
        switch answers.stranger {
        case nil: return nil
        case .error(let text)?:
            // If the server rejected the connection itself, the test is inconclusive. An error such as OOM shows that
            // no password is needed, because the server checks the password first.
            if Reply.error(text).turnsAway { return nil }
            let isLetIn = !text.hasPrefix("NOAUTH") && PermissionVerdict(.error(text)) == .granted
            return isLetIn ? .withoutPassword : .withPassword
        default: return .withoutPassword
        }
    }

    private static func refusal(_ answers: NodeAnswers) -> String? {
        guard let reply = answers.trialReply(for: "+set"), case .error(let text) = reply,
            PermissionVerdict(reply) == .granted
        else { return nil }
        return text
    }
}

extension NodeAnswers {
    /// Returns the reply to the test command of the permission with this ACL rule.
    fileprivate func trialReply(for rule: String) -> Reply? {
        zip(Permission.all, permissions).first(where: { $0.0.rule == rule })?.1
    }
}

extension ServerReport.Version {
    /// Parses the version. Prefers `valkey_version`, because Valkey also reports the Redis version that it is
    /// compatible with.
    init?(_ info: InfoText) {
        product = info["server_name"] == "valkey" || info["valkey_version"] != nil ? "Valkey" : "Redis"
        guard let text = info["valkey_version"] ?? info["redis_version"] else { return nil }
        numbers = text.split(separator: ".").prefix(4).map { Int($0.prefix { $0.isNumber }) ?? 0 }
    }

    package var text: String {
        numbers.isEmpty ? product : product + " " + numbers.map(String.init).joined(separator: ".")
    }
}

extension ServerReport.Security {
    /// The cap on a certificate's remaining time: 200 years, in seconds. A certificate may expire in any year, but
    /// `Nanoseconds` overflows at 292 years.
    private static let longestTime: Int64 = 6_311_520_000

    init?(_ answers: NodeAnswers) {
        guard let peer = answers.tls else { return nil }
        let now = (answers.clock.first?.sentAt ?? 0) / 1_000_000
        timesLeft = peer.chain.map { .seconds(min(max($0.end - now, -Self.longestTime), Self.longestTime)) }
        self.peer = peer
        guard case .list(let words)? = answers.plainPort else { return }
        plainPort = ServerInfoReader.setting("port", words: words).flatMap { Int64($0) }.flatMap { $0 > 0 ? $0 : nil }
    }
}

extension ServerReport.Persistence {
    init(_ info: InfoText, settings: Reply?) {
        keepsLog = info["aof_enabled"].map { $0 == "1" }
        lastWriteFailed = info["aof_last_write_status"].map { $0 != "ok" } ?? false
        guard case .list(let words) = settings else { return }
        fsync = ServerInfoReader.setting("appendfsync", words: words).map { InfoText.printable($0) }
        pausesOnRewrite = ServerInfoReader.setting("no-appendfsync-on-rewrite", words: words) == "yes"
    }
}

extension ServerReport.Memory {
    init(_ info: InfoText) {
        used = info.number("used_memory")
        limit = info.number("maxmemory")
        policy = info["maxmemory_policy"].map { InfoText.printable($0) }
        evictedKeys = info.number("evicted_keys")
    }
}

extension ServerReport.LoopUse {
    /// The minimum uptime, in seconds, for estimating the load from the CPU time. Before that, the CPU time mostly
    /// reflects the server's startup.
    private static let shortestUptimeSeconds = 60.0

    /// Computes the load of the event loop. Redis 7.2 and later measure the loop directly. Older versions report only
    /// the CPU time of the loop's thread.
    init?(_ info: InfoText) {
        if let cycles = info.number("instantaneous_eventloop_cycles_per_sec"),
            let microseconds = info.number("instantaneous_eventloop_duration_usec")
        {
            self.init(share: min(Double(cycles) * Double(microseconds) / 1e6, 1), isRecent: true)
        } else if let user = info.fraction("used_cpu_user_main_thread"),
            let system = info.fraction("used_cpu_sys_main_thread"), let uptime = info.fraction("uptime_in_seconds"),
            uptime >= Self.shortestUptimeSeconds
        {
            self.init(share: min((user + system) / uptime, 1), isRecent: false)
        } else {
            return nil
        }
    }
}

extension ServerReport.RoundTrip {
    init(_ samples: [NodeAnswers.ClockSample]) {
        let sorted = samples.map(\.roundTrip).sorted()
        guard let longest = sorted.last else {
            self.init(median: .zero, longest: .zero)
            return
        }
        self.init(median: sorted[sorted.count / 2], longest: longest)
    }
}

extension ServerReport.ClockOffset {
    /// Computes the offset as NTP does. The node read its clock at some moment during the round trip, so the sample
    /// with the shortest round trip is the most precise. Returns nil if the node does not report its time.
    init?(_ samples: [NodeAnswers.ClockSample]) {
        let readings = samples.compactMap { sample in
            if case .clock(let wall) = sample.answer { (wall: wall, sample: sample) } else { nil }
        }
        guard let best = readings.min(by: { $0.sample.roundTrip < $1.sample.roundTrip }) else { return nil }
        let half = best.sample.roundTrip / 2
        self.init(offset: best.wall - (.microseconds(best.sample.sentAt) + half), uncertainty: half)
    }
}

extension InfoText {
    fileprivate func number(_ name: String) -> Int64? { self[name].flatMap { Int64($0) } }
    fileprivate func fraction(_ name: String) -> Double? {
        self[name].flatMap { Double($0) }.flatMap { (0...1e15).contains($0) ? $0 : nil }
    }
}
