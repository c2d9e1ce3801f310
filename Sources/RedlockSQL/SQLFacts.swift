internal import PrintableText
internal import RedlockCore

/// What a SQL server and its table say about themselves: the columns of ``SQLStatement/facts``, in their order.
///
/// Times are microseconds since 1970, by the clock of the server.
struct SQLFacts: Sendable {
    enum Role: String, Sendable {
        case primary
        case replica
        /// It takes writes, and does not show this user whether it replicates.
        case hidden
    }

    /// The times that are believed: 1970 to 2100.
    static let times: Range<Int64> = 0..<4_102_444_800_000_000

    /// Why the server gives no locks, with what to change; nil if there is no such reason.
    var problem: String?
    var role = Role.primary
    /// The table's first line: its token, its holder, and its expiry. Clients set that to the time of their writes.
    var version: String? = SQLServer.tableVersion
    var line = ""
    var writtenAt: Int64 = 0
    var now: Int64
    var startedAt: Int64
    /// Whether every commit is on the disk before it is answered.
    var isDurable = true
    /// Names the server with its table. A restart keeps the name. A replica has another one, also after its promotion.
    var server: String
    /// Where the server runs. A copy of its disk may run elsewhere at the same time.
    var machine: String
    /// Whether this run began with the disk of a running server: after a crash, or on a snapshot.
    var wasRecovered = false
    /// Names the Galera cluster; nil for a server of its own.
    var cluster: String?
    /// The other schemas that have a table for locks; nil if there is none.
    var otherSchemas: String?
    /// The address at which the server took this connection, if its machine has no name. It may have several.
    var address = ""

    /// Names this process of the server.
    var run: String { "\(machine)@\(startedAt)" }
    var isReplica: Bool { role == .replica }
}

extension SQLFacts {
    /// Nil if a column is missing or impossible.
    init?(_ row: [String?]) {
        func time(_ column: Int) -> Int64? { row[column].flatMap { Int64($0) }.flatMap { Self.times ~= $0 ? $0 : nil } }
        guard row.count >= 14, let role = row[1].flatMap(Role.init), let now = time(5), let startedAt = time(6),
            let server = row[8], let machine = row[9]
        else { return nil }
        self.init(
            problem: row[0], role: role, version: row[2], line: row[3] ?? "",
            writtenAt: time(4) ?? 0, now: now,
            startedAt: startedAt, isDurable: row[7] == "1", server: server, machine: machine,
            wasRecovered: row[10] == "1", cluster: row[11], otherSchemas: row[12],
            address: row[13] ?? "")
    }
}

// MARK: - Whose table it is

extension SQLFacts {
    enum Verdict: Hashable, Sendable {
        case greeting(Greeting)
        /// The table has no claim of this run. Write this one, and ask again.
        case claim(Claim)
    }

    /// - Parameter quarantine: How long clients bar a server; zero if this one cannot know. Only the claim of a new run depends
    ///   on it.
    func verdict(for claimant: Claimant, quarantine: Nanoseconds = .zero) -> Verdict {
        let verdict = verdictOfWriter(claimant, quarantine)
        guard claimant == .onlooker, case .claim(let claim) = verdict else { return verdict }
        var facts = facts(claim)
        if claim.since == now || claim.start == now { facts.remarks.append(.unmet) }
        return .greeting(.server(facts))
    }

    private func verdictOfWriter(_ claimant: Claimant, _ quarantine: Nanoseconds) -> Verdict {
        if let reason = unfitness { return .greeting(.unfit(reason)) }
        guard !isReplica else { return .greeting(.server(facts(since: startedAt))) }
        var own = ownClaim
        if claimant == .maker {
            // The table may take the place of one on which locks are held.
            (own.start, own.inherited) = (now, now)
            return .claim(own)
        }
        guard var found = Claim(line), found.server == own.server else {
            if let doubt, claimant != .administrator, Claim(line)?.server != own.server {
                return .greeting(.unfit(doubt))
            }
            own.isTakeover = true
            return .claim(own)
        }
        // After the clock was set back, every new client would wait until it has caught up.
        let isAhead = found.isTakeover && found.since > now || found.start > max(now, startedAt)
        if isAhead { (found.since, found.start) = (min(found.since, now), min(found.start, now)) }
        // An administrator does not know the quarantine, and leaves a restart to the clients.
        guard found.run != own.run, claimant != .administrator else {
            return isAhead ? .claim(found) : .greeting(.server(facts(found)))
        }
        (own.since, own.isTakeover) = (found.since, found.isTakeover)
        // A restart does not end a bar. The data looks recent then, because holders extend and repair on a barred server too.
        let (gap, age) = (Self.time(from: found.inherited, to: found.start), Self.time(from: found.start, to: now))
        // A client without a quarantine asks whether any quarantine of the others could still last.
        let isStillBarred =
            quarantine == .zero
            ? found.isDoubted || age < gap : (found.isDoubted || gap > quarantine) && age < quarantine
        own.isDoubted = found.machine != own.machine || isStillBarred || found.isDoubted && writtenAt <= found.inherited
        // Then this may be a copy that ran beside the original. Its uptime would say nothing about when the original stopped.
        if wasRecovered || own.isDoubted || startedAt < writtenAt { own.start = now }
        return .claim(own)
    }

    /// The members of a cluster share one table, so they share one claim.
    private var ownClaim: Claim {
        Claim(
            server: (cluster ?? server).utf8.digest, since: now, isTakeover: false, run: (cluster ?? run).utf8.digest,
            machine: (cluster ?? machine + address).utf8.digest, start: startedAt, inherited: writtenAt)
    }

    private var unfitness: String? {
        if let problem { return "it takes no locks: \(problem.excerpt())" }
        guard let version else {
            return "the table redlock lacks its first line; drop it, and make it by `redlock init`"
        }
        guard version != SQLServer.tableVersion else { return nil }
        return "the table redlock is of another version; this client needs '\(SQLServer.tableVersion)'"
    }

    private func facts(since start: Int64) -> NodeFacts {
        NodeFacts(
            runID: run, uptime: Self.time(from: start, to: now), durability: isDurable ? .everyWrite : .no,
            isReplica: isReplica)
    }

    private func facts(_ claim: Claim) -> NodeFacts {
        var facts = facts(since: max(claim.start, startedAt))
        // A member of a cluster may have started since the claim.
        let gap = max(Self.time(from: claim.inherited, to: claim.start), Self.time(from: writtenAt, to: startedAt))
        facts.provenance = Provenance(
            name: "\(claim.server) \(claim.since)", position: writtenAt, positionAtStart: claim.inherited,
            gap: claim.isDoubted ? .forever : gap,
            sinceTakeover: claim.isTakeover ? Self.time(from: claim.since, to: now) : nil)
        facts.cluster = cluster
        facts.remarks = remarks
        return facts
    }

    private static func time(from start: Int64, to end: Int64) -> Nanoseconds {
        let longest = Limits.longestUptime.count / 1_000
        return .microseconds(min(max(end - start, -longest), longest))
    }
}

// MARK: - Words

extension SQLFacts {
    private static let grant =
        "GRANT REPLICA MONITOR ON *.* (MariaDB) or SELECT ON performance_schema.replication_applier_status (MySQL) TO the user"

    /// Why only a person can say that this server is to take the table over; nil if a client can.
    private var doubt: String? {
        let (used, confirm) = (
            "its table was last used on another server, or never", "confirm by `redlock init` that it is the primary"
        )
        if role == .hidden {
            return "\(used), and it does not show whether it is a replica; \(Self.grant), or \(confirm)"
        }
        return cluster == nil ? nil : "\(used), and another member of its cluster may be a replica; \(confirm)"
    }

    private var remarks: [NodeFacts.Remark] {
        var remarks: [NodeFacts.Remark] = []
        if role == .hidden {
            remarks.append(
                NodeFacts.Remark(
                    seen: "the user may not see whether the server replicates",
                    risk: "After a failover, clients get no locks until somebody runs `redlock init`.",
                    change: "\(Self.grant)."))
        }
        return remarks
    }
}
