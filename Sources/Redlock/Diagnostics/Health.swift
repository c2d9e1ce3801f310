internal import RedlockCore

extension Redlock {
    /// The state of a client: whether it can acquire locks now, and its current load. For gauges and alerts.
    public struct Health: Hashable, Sendable {
        /// The number of nodes. While nodes are being replaced, this includes both the old and the new list.
        public let nodes: Int
        /// The number of nodes that can vote: they are connected, are confirmed as the primary, accept writes, answer
        /// within 3 s, and have at most 3 s of quarantine left.
        public let voting: Int
        /// The number of votes that a lock needs: more than half of the nodes.
        public let quorum: Int
        /// The number of voting nodes that can fail without losing the quorum.
        public let spare: Int
        /// Whether the voting nodes can grant a lock. A node whose quarantine is about to end counts as voting, because
        /// requests wait for it.
        public let hasQuorum: Bool
        /// The number of leases that this client holds.
        public let leases: Int
        /// The number of callers that are waiting for a lock. Includes calls of `lead` that are sleeping between two
        /// terms as leader.
        public let waiting: Int
    }

    /// The current state of this client.
    ///
    /// Reading this property sends a no-op write to each connected node. That takes one round trip, and at most 3 s by
    /// default.
    ///
    /// With ``Configuration/partitions``, the node counts are those of the worst partition, and the first read connects
    /// all partitions.
    public var health: Health {
        get async {
            let all = await healthOfPartitions()
            func sum(_ count: (RedlockCore.Health) -> Int) -> Int { all.map(count).reduce(0, +) }
            return Health(
                nodes: nodes.count, voting: all.map(\.voting.count).min() ?? 0, quorum: quorum,
                spare: all.map(\.spare).min() ?? 0, hasQuorum: all.allSatisfy(\.hasQuorum), leases: sum(\.leases),
                waiting: sum(\.waiting))
        }
    }

    /// The total number of lock commands that this client has sent to all nodes.
    package var commandsSent: Int {
        get async {
            var count = 0
            for driver in drivers { count += await driver.health().commands }
            return count
        }
    }

    /// The failures that an attempt would meet now, in the partition that is in quarantine for longest. Sends nothing.
    var expectedVotes: [NodeVote] {
        get async {
            var all: [[NodeVote]] = []
            for driver in drivers { all.append(driver.votes(await driver.health().votes)) }
            return all.max { $0.quarantineLeft ?? .zero < $1.quarantineLeft ?? .zero } ?? []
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
        return await promise.wait(on: time) { post(.health(trial: trial, promise)) }
    }

    fileprivate func healthAfterTrialWrite() async -> Health {
        var trial = AdminRequest.trialWrite
        trial.nodes = await health().voting
        return await health(trial: adminRequest(trial))
    }
}
