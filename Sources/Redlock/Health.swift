internal import RedlockCore

extension Redlock {
    /// The state of an instance: whether it can acquire locks now, and what it has to do. For readiness probes and gauges.
    public struct Health: Hashable, Sendable {
        /// How many nodes are in the list, or in both lists together.
        public let nodes: Int
        /// How many nodes vote now: they are connected, do not hang, and have at most 3 s of a quarantine left.
        public let voting: Int
        /// How many votes a lock needs: more than half of the nodes.
        public let quorum: Int
        /// How many of the voting nodes may fail, and locks can still be acquired.
        public let spare: Int
        /// Whether the voting nodes can grant a lock. It stays true in a short quarantine, because requests wait for its end.
        public let hasQuorum: Bool
        /// How many leases are held.
        public let leases: Int
        /// How many callers wait for a lock. A call of `lead` also counts while it pauses between two terms.
        public let waiting: Int
        /// How many releases are kept for nodes that are away. They are sent when the nodes are back.
        public let owedReleases: Int
    }

    /// The state of this instance now. It sends no command, and needs no observer.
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

    /// The commands of locks that this instance has sent, to all nodes together.
    package var commandsSent: Int {
        get async { await healthOfPartitions().map(\.commands).reduce(0, +) }
    }

    private func healthOfPartitions() async -> [RedlockCore.Health] {
        var all: [RedlockCore.Health] = []
        for driver in drivers {
            let answering = Answering<RedlockCore.Health>()
            all.append(await answering.wait { driver.post(.health(answering)) })
        }
        return all
    }
}
