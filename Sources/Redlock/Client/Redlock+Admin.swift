package import RedlockCore

// The client functions that the RedlockAdmin module needs: reading keys, and sending commands outside of a lock
// session.

extension Redlock {
    /// Reads the keys on all nodes, including nodes that are still connecting. The result is indexed by key and then by
    /// node: each element is that node's report or error.
    package func readKeys(at keys: [[UInt8]], endingAtQuorum: Bool = false) async -> [[Result<KeyReport, Vote.Failure>]]
    {
        let groups = Dictionary(grouping: keys.indices) { partition(of: keys[$0]) }
        // Send the requests to all partitions before awaiting any reply.
        let adminRequests = groups.map { partition, indices in
            let promise = ReplyPromise<[AdminRequest.Answers]>()
            var request = AdminRequest.read(indices.map { keys[$0] })
            request.endsAtQuorum = endingAtQuorum
            drivers[partition].post(.adminRequest(request, promise))
            return (indices, promise)
        }
        var reports: [[Result<KeyReport, Vote.Failure>]] = keys.map { _ in [] }
        for (indices, promise) in adminRequests {
            let answers = await promise.wait(on: driver.time)
            let now = driver.clock.now()
            for (position, index) in indices.enumerated() {
                reports[index] = answers.map { $0.report(onKey: position, at: now) }
            }
        }
        return reports
    }

    /// Sends the commands to all nodes. Each command must have a single key. Returns the nodes that granted at least
    /// one command.
    package func send(_ commands: [Command]) async -> NodeSet {
        var granting = NodeSet()
        for (partition, commands) in Dictionary(grouping: commands, by: { partition(of: $0.key) }) {
            for (node, answers) in await drivers[partition].adminRequest(.send(commands)).enumerated()
            where answers.all.contains(where: { $0.vote == .granted }) { granting.insert(node) }
        }
        return granting
    }

    package func ask(_ request: AdminRequest, inPartitionOf key: [UInt8]) async -> [AdminRequest.Answers] {
        await driver(for: key).adminRequest(request)
    }

    /// Reads each node's data-loss marker now, instead of at the next regular probe.
    package func probeNodes() async {
        for driver in drivers { _ = await driver.adminRequest(.send([Command(asking: .identity)])) }
    }

    package func votes(_ votes: [Vote]) -> [NodeVote] { driver.votes(votes) }

    package func vote(_ failure: Vote.Failure, of node: Int) -> NodeVote { driver.nodeVote(.failed(failure), of: node) }
}

extension Driver {
    func adminRequest(_ adminRequest: AdminRequest) async -> [AdminRequest.Answers] {
        let promise = ReplyPromise<[AdminRequest.Answers]>()
        return await promise.wait(on: time) { post(.adminRequest(adminRequest, promise)) }
    }

    /// Sends a request that only reads. Returns nil if the task is cancelled, or its ``WaitScope`` ends, before the
    /// answers arrive.
    func interruptibleRead(_ request: AdminRequest) async -> [AdminRequest.Answers]? {
        let promise = ReplyPromise<[AdminRequest.Answers]>()
        let scope = WaitScope.current
        let registration = scope?.add { promise.answer([]) }
        defer { scope?.remove(registration) }
        let answers = await promise.waitCancellably(on: time, or: { [] }) { post(.adminRequest(request, promise)) }
        return answers.isEmpty ? nil : answers
    }
}

extension AdminRequest.Answers {
    /// Returns the node's report on the key at `index` in the request. The key's remaining TTL is reduced by the time
    /// since the reply.
    fileprivate func report(onKey index: Int, at now: Instant) -> Result<KeyReport, Vote.Failure> {
        if let failure { return .failure(failure) }
        switch all.dropFirst(index).first {
        case .key(var report):
            if report.remaining < .forever { report.remaining = max(report.remaining - (now - at), .zero) }
            return .success(report)
        case .failed(let error): return .failure(error.failure)
        default: return .failure(.protocolViolation("missing key status"))
        }
    }
}
