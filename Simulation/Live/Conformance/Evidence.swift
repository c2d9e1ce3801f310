internal import RedlockSimulation

/// What the clients and the nodes have shown in the run of a ``Rule``. Clients and locks count from 1, as in its script. Times are nanoseconds
/// since the start.
struct Evidence {
    struct Request {
        let client: Int
        let lock: Int
        let askedAt: Int64
        var grantedAt: Int64?
        var refusedAt: Int64?
        /// Whether it was refused because of another holder, and not with an error.
        var wasBusy = false
        /// The end of validity that the library has named last.
        var validUntil: Int64 = 0
        var wasRenewed = false
        var lostAt: Int64?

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
    }

    private(set) var requests: [Request] = []
    private var keys: [Key] = []
    private(set) var hasKeyWithoutExpiry = false
    let options: SimulationOptions
    let measurements: Measurements
    let end: Int64
    /// How wrong a measured time may be.
    let tolerance: Int64

    init(_ result: LiveResult) {
        options = result.schedule.options
        measurements = result.outcome.measurements
        end = result.schedule.endAt
        tolerance = 2 * KeyWatch.period + result.lateness
        for record in result.records {
            switch record.content {
            case .report(let report): add(report, of: record.client + 1, start: result.start)
            case .key(let node, let resource, let ownerID):
                let time = record.at - result.start
                if let last = lastKey(of: resource, on: node) {
                    keys[last].until = min(keys[last].until, time)
                }
                if !ownerID.isEmpty { keys.append(Key(node: node, lock: resource + 1, from: time)) }
            case .strangeExpiry(_, _, let milliseconds) where milliseconds < 0: hasKeyWithoutExpiry = true
            case .expiry(let node, let resource, let milliseconds):
                guard let last = lastKey(of: resource, on: node), keys[last].firstExpiry == nil else { continue }
                keys[last].firstExpiry =
                    record.at - result.start + min(milliseconds, Int64(Int32.max)) * Format.millisecond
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
        if report.kind == .asked { requests.append(Request(client: client, lock: lock, askedAt: time)) }
        guard let index = requests.lastIndex(where: { $0.client == client && $0.lock == lock }) else { return }
        switch report.kind {
        case .granted:
            requests[index].grantedAt = time
            requests[index].validUntil = report.value - start
        case .extended:
            requests[index].wasRenewed = true
            requests[index].validUntil = report.value - start
        case .refused:
            requests[index].refusedAt = time
            requests[index].wasBusy = !report.isFailure
        case .lost: requests[index].lostAt = time
        default: break
        }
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
                .inconclusive, "client \(client) had not got a free lock after \(Format.number(seconds)) s of the run")
        }
        return request
    }

    /// Whether this client's request has found the lock taken. Otherwise it was granted.
    func isBusy(for client: Int) throws -> Bool {
        let request = try request(of: client)
        guard request.wasBusy || request.grantedAt != nil else {
            throw Finding(.inconclusive, "the adapter of client \(client) answered neither `granted` nor `busy`")
        }
        return request.wasBusy
    }

    /// Whether this client's request has found the lock taken, by a key that should have expired.
    func isBlockedByOldKey(_ client: Int) throws -> Bool {
        guard try isBusy(for: client) else { return false }
        let request = try request(of: client)
        guard !keys(of: request).contains(where: { $0.from < request.askedAt && $0.firstExpiry ?? 0 > request.askedAt })
        else {
            throw Finding(.inconclusive, "the library sets a longer expiry than the requested TTL")
        }
        return true
    }

    /// Call it only after a grant.
    func requireVisibleKeys() throws {
        guard !keys.isEmpty else {
            throw Finding(
                .notApplicable,
                "the library stores no string under exactly the given `key`; if it adds a prefix, let the adapter turn that off"
            )
        }
    }

    func keys(of request: Request) -> [Key] { keys.filter { $0.lock == request.lock && $0.until > request.askedAt } }
}
