internal import RedlockCore

extension Redlock {
    /// The state of a client: whether it can acquire locks now, and its current load. For gauges and alerts.
    public struct Health: Hashable, Sendable {
        /// How many nodes are in the list, or in both lists together.
        public let nodes: Int
        /// The number of nodes that can vote: they are connected, are confirmed as the primary, accept writes, answer
        /// within 3 s, and have at most 3 s of quarantine left.
        public let voting: Int
        /// How many votes a lock needs: more than half of the nodes.
        public let quorum: Int
        /// The number of voting nodes that can fail without losing the quorum. After data loss, jobs may need every node to be available.
        public let spare: Int
        /// Whether the voting nodes can grant a lock. It stays true in a short quarantine, because requests wait for its end.
        public let hasQuorum: Bool
        /// How many leases are held.
        public let leases: Int
        /// How many callers wait for a lock. A call of `lead` also counts while it pauses between two terms.
        public let waiting: Int
        /// The number of releases waiting to be retried, because a node was unreachable or rejected them.
        public let owedReleases: Int
    }

    /// The state of this client now.
    ///
    /// Reading this property sends a no-op write to each connected node. That takes one round trip, and at most 3 s by
    /// default.
    ///
    /// With ``Configuration/partitions``, the votes are those of the worst partition, and the first call connects all of them.
    public var health: Health {
        get async {
            let all = await healthOfPartitions()
            func sum(_ count: (RedlockCore.Health) -> Int) -> Int { all.map(count).reduce(0, +) }
            return Health(
                nodes: nodes.count, voting: all.map(\.voting.count).min() ?? 0, quorum: quorum,
                spare: all.map(\.spare).min() ?? 0, hasQuorum: all.allSatisfy(\.hasQuorum), leases: sum(\.leases),
                waiting: sum(\.waiting), owedReleases: sum(\.owedReleases))
        }
    }

    /// The commands of locks that this client has sent, to all nodes together.
    package var commandsSent: Int {
        get async {
            var count = 0
            for driver in drivers { count += await driver.health().commands }
            return count
        }
    }

    private func healthOfPartitions() async -> [RedlockCore.Health] {
        await withTaskGroup(of: RedlockCore.Health.self) { group in
            for driver in drivers { group.addTask { await driver.healthAfterTrialWrite() } }
            return await group.reduce(into: []) { $0.append($1) }
        }
    }
}

extension Driver {
    fileprivate func health(trial: [AdminRequest.Answers]? = nil) async -> Health {
        let promise = ReplyPromise<Health>()
        return await promise.wait { post(.health(trial: trial, promise)) }
    }

    fileprivate func healthAfterTrialWrite() async -> Health {
        var trial = AdminRequest.trialWrite
        trial.nodes = await health().voting
        return await health(trial: adminRequest(trial))
    }
}
