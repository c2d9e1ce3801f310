internal import RedlockSimulation

/// The observed behaviour of the clients and the nodes during the run of a ``Rule``. Clients and locks are numbered
/// from 1, as in the rule's script. Times are nanoseconds since the start.
struct Evidence {
    /// A grant or a renewal.
    struct Promise {
        let madeAt: Int64
        let validUntil: Int64
    }

    struct Request {
        let client: Int
        let worker: Int
        let lock: Int
        let askedAt: Int64
        let ttl: Int64
        let wantsRenewal: Bool
        var promises: [Promise] = []
        var refusedAt: Int64?
        /// Whether it was refused because of another holder, and not with an error.
        var wasBusy = false
        var lostAt: Int64?

        var grantedAt: Int64? { promises.first?.madeAt }
        /// The end of validity that the library has named last.
        var validUntil: Int64 { promises.last?.validUntil ?? 0 }

        /// False for a library that renews in the background, and only reports losses.
        var namesValidity: Bool { validUntil < AdapterLease.longestValidity.nanoseconds }
        var heldUntil: Int64 { min(validUntil, lostAt ?? .max) }
    }

    /// The time for which one node had one value under the key of a lock.
    struct Key {
        let node: Int
        let lock: Int
        let from: Int64
        var until = Int64.max
        /// When it was due to expire before any renewal.
        var firstExpiry: Int64?

        /// Whether the key, before any renewal, was due to expire after this time.
        func outlives(_ time: Int64) -> Bool { firstExpiry ?? 0 > time }
    }

    /// A command on the wire.
    struct SentCommand {
        let client: Int
        let node: Int
        /// Nil if the command names no lock, as in the handshake of a connection.
        let lock: Int?
        let at: Int64
    }

    /// One reading of a key's PTTL.
    private struct Expiry {
        let node: Int
        let lock: Int
        let seenAt: Int64
        let milliseconds: Int64

        var isNever: Bool { milliseconds == -1 }
        /// The latest time at which the key can be due to expire. A missing key has a PTTL of -2, so it has just
        /// expired.
        var time: Int64 { isNever ? .max : seenAt + min(milliseconds, Int64(Int32.max)) * Format.millisecond }
    }

    /// When the keys are read after a promise. A reading that was under way during the promise has ended by then.
    private static let readingWindow = 300 * Format.millisecond...800 * Format.millisecond
    /// For the rounding of times to milliseconds, and for the slewing of the wall clock.
    private static let expiryTolerance = 10 * Format.millisecond

    private(set) var requests: [Request] = []
    private(set) var commands: [SentCommand] = []
    /// When each client first reported the renewal of a lease that had already ended.
    private(set) var lateRenewals: [Int: Int64] = [:]
    private var keys: [Key] = []
    private var expiries: [Expiry] = []
    let schedule: FaultSchedule
    let measurements: Measurements
    /// The longest stall of this machine.
    let stall: Int64

    var options: SimulationOptions { schedule.options }
    var end: Int64 { schedule.endAt }
    /// How wrong a measured time may be.
    var tolerance: Int64 { 2 * KeyWatch.period + stall }

    init(_ result: LiveResult) {
        schedule = result.schedule
        measurements = result.outcome.measurements
        stall = result.lateness
        for record in result.records {
            switch record.content {
            case .report(let report): add(report, of: record.client + 1, start: result.start)
            case .command(let node, let resource):
                let time = record.at - result.start
                commands.append(
                    SentCommand(client: record.client + 1, node: node, lock: resource.map { $0 + 1 }, at: time))
            case .key(let node, let resource, let ownerID):
                let time = record.at - result.start
                if let last = lastKey(of: resource, on: node) {
                    keys[last].until = min(keys[last].until, time)
                }
                if !ownerID.isEmpty { keys.append(Key(node: node, lock: resource + 1, from: time)) }
            case .expiry(let node, let resource, let milliseconds):
                let expiry = Expiry(
                    node: node, lock: resource + 1, seenAt: record.at - result.start,
                    milliseconds: milliseconds)
                expiries.append(expiry)
                guard !expiry.isNever, let last = lastKey(of: resource, on: node), keys[last].firstExpiry == nil else {
                    continue
                }
                keys[last].firstExpiry = expiry.time
            default: break
            }
        }
    }

    private func lastKey(of resource: Int, on node: Int) -> Int? {
        keys.lastIndex { $0.node == node && $0.lock == resource + 1 }
    }

    private mutating func add(_ report: ClientReport, of client: Int, start: Int64) {
        let time = report.at - start
        let lock = report.resource + 1
        if report.kind == .asked {
            let worker = (client - 1) * options.workersPerClient + report.worker
            let step = schedule.script.last { $0.action == .acquire && $0.worker == worker && $0.at <= time }
            let ttl = step.flatMap { $0.ttl > 0 ? $0.ttl : nil } ?? options.ttl
            requests.append(
                Request(
                    client: client, worker: report.worker, lock: lock, askedAt: time, ttl: ttl,
                    wantsRenewal: step?.autoRenew == true))
        }
        guard let index = requests.lastIndex(where: { $0.client == client && $0.worker == report.worker }) else {
            return
        }
        switch report.kind {
        case .granted, .extended:
            requests[index].promises.append(Promise(madeAt: time, validUntil: report.value - start))
        case .refused:
            requests[index].refusedAt = time
            requests[index].wasBusy = !report.isFailure
        case .lost: requests[index].lostAt = time
        case .renewedTooLate: lateRenewals[client] = lateRenewals[client] ?? time
        default: break
        }
    }
}

// MARK: - Observations

extension Evidence {
    func grantTimes(of lock: Int) -> [Int64] { requests.filter { $0.lock == lock }.compactMap(\.grantedAt).sorted() }

    /// The first time that a lock had two holders, if any.
    func overlap(_ reason: String) -> Mistake? {
        guard let overlap = measurements.overlaps.first else { return nil }
        return Mistake(
            reason, lock: measurements.overlapResources[0] + 1, at: overlap.lowerBound, breaking: Mistake.oneHolder)
    }

    /// The time from which no quorum had a key of this request any more; nil if none was seen on a quorum.
    func expiry(of request: Request) -> Int64? {
        let byNode = Dictionary(keys(of: request).map { ($0.node, $0.until) }, uniquingKeysWith: max)
        return byNode.values.sorted(by: >).dropFirst(options.quorum - 1).first
    }

    /// Whether a lease ended although its library tried to renew it. A library without renewal neither sends
    /// commands nor reports a loss until its lease is about to expire.
    func hasFailedRenewal(_ request: Request) -> Bool {
        guard request.wantsRenewal, let grantedAt = request.grantedAt, let lostAt = request.lostAt else { return false }
        let wasTried = commands.contains {
            $0.client == request.client && $0.lock == request.lock
                && $0.at > grantedAt + request.ttl / 10 && $0.at < request.heldUntil - request.ttl / 50
        }
        return wasTried || lostAt < request.askedAt + request.ttl * 3 / 4
    }

    /// The keys of a lock that were on the nodes at this time.
    private func keys(ofLock lock: Int, at time: Int64) -> [Key] {
        keys.filter { $0.lock == lock && $0.from < time && $0.until >= time }
    }

    /// The first reading of a lock's key without an expiry.
    var keyWithoutExpiry: Finding.Place? {
        expiries.first(where: \.isNever).map { Finding.Place(lock: $0.lock, time: $0.seenAt) }
    }
}

// MARK: - Questions that throw if the script has missed its situation

extension Evidence {
    func request(of client: Int, lock: Int = 1) throws -> Request {
        guard let request = requests.first(where: { $0.client == client && $0.lock == lock }) else {
            throw Finding(.inconclusive, "client \(client) was still busy with an earlier request")
        }
        return request
    }

    /// A request that was granted by this time in seconds.
    @discardableResult
    func grant(to client: Int, lock: Int = 1, by seconds: Double) throws -> Request {
        let request = try request(of: client, lock: lock)
        guard let time = request.grantedAt, Double(time) <= seconds * 1e9 else {
            throw Finding(
                .inconclusive,
                "client \(client) had not acquired a free lock after \(Format.number(seconds)) s of the run")
        }
        return request
    }

    /// Whether a key kept this request from being granted. The adapter's `busy` is no evidence of that, because many
    /// libraries answer a timeout in the same way.
    func isBlocked(_ request: Request) throws -> Bool {
        guard request.grantedAt == nil else { return false }
        try requireVisibleKeys()
        guard keys(ofLock: request.lock, at: request.askedAt).count >= options.quorum else {
            throw Finding(
                .inconclusive, "client \(request.client) did not get the lock, although no quorum had its key")
        }
        return true
    }

    /// Whether this request was blocked by a key that should have expired.
    func isBlockedByOldKey(_ request: Request) throws -> Bool {
        guard try isBlocked(request) else { return false }
        guard keys(ofLock: request.lock, at: request.askedAt).allSatisfy({ !$0.outlives(request.askedAt) }) else {
            throw Finding(.inconclusive, "the library sets a longer expiry than the requested TTL")
        }
        return true
    }

    /// When a third request got this lock because the key of the second had been deleted; nil without a third grant.
    func grantAfterDeletion(ofLock lock: Int) throws -> Int64? {
        let grants = requests.filter { $0.lock == lock && $0.grantedAt != nil }
        guard grants.count == 3, let grantedAt = grants[1].grantedAt else { return nil }
        try requireVisibleKeys()
        let time = grants[2].askedAt
        guard keys(of: grants[1]).contains(where: { grantedAt < $0.until && $0.until < time && $0.outlives(time) })
        else {
            throw Finding(.inconclusive, "lock \(lock) was granted again, but no key was seen to be deleted")
        }
        return grants[2].grantedAt
    }

    /// Call it only after a grant.
    func requireVisibleKeys() throws {
        guard !keys.isEmpty else {
            throw Finding(
                .inconclusive,
                "no key in database 0 contains the name of the lock; turn off any hashing of names in the adapter")
        }
    }

    /// Requires that the expiry of lock 1 has moved before this time, by more than a stall can explain.
    func requireRenewal(before seconds: Double) throws {
        try requireVisibleKeys()
        let times = expiries.filter { $0.lock == 1 && Double($0.seenAt) < seconds * 1e9 && $0.milliseconds >= 0 }.map(
            \.time)
        guard times.contains(where: { $0 > times[0] + Format.second / 2 }) else {
            throw Finding(.notApplicable, "the library did not renew within \(Format.number(seconds)) s")
        }
    }

    func requireValidity(of request: Request) throws {
        guard request.namesValidity else { throw Finding(.notApplicable, "the adapter reports no valid_until_ms") }
    }

    /// By how much a promise outlasts the keys of a quorum. Nil if it does not, or if the lease or the run has ended
    /// right after it.
    ///
    /// Each reading is an upper bound of the expiry, so a slow machine cannot cause an excess.
    func excess(of promise: Promise, in request: Request) throws -> Int64? {
        guard promise.madeAt + Self.readingWindow.upperBound < min(request.heldUntil, end) else { return nil }
        let readings = expiries.filter {
            $0.lock == request.lock && Self.readingWindow.contains($0.seenAt - promise.madeAt)
        }
        let byNode = Dictionary(readings.map { ($0.node, $0.time) }, uniquingKeysWith: min)
        guard byNode.count == options.nodes else { throw Finding(.inconclusive, "a node did not answer for 0.5 s") }
        let excess = promise.validUntil - byNode.values.sorted(by: >)[options.quorum - 1]
        return excess > Self.expiryTolerance ? excess : nil
    }

    func keys(of request: Request) -> [Key] { keys.filter { $0.lock == request.lock && $0.until > request.askedAt } }
}
