internal import RedlockCore

extension Redlock {
    /// The state of an instance: whether it can acquire locks now, and what it has to do. For readiness probes and gauges.
    public struct Health: Hashable, Sendable {
        /// How many nodes are in the list, or in both lists together.
        public let nodes: Int
        /// How many nodes vote now: they are connected, do not hang, and are not barred from voting.
        public let voting: Int
        /// How many votes a lock needs: ``Redlock/quorum``.
        public let quorum: Int
        /// How many of the voting nodes may fail, and locks can still be acquired.
        public let spare: Int
        /// Whether a quorum votes. A service that needs locks is ready if this is true.
        public let hasQuorum: Bool
        /// How many leases are held.
        public let leases: Int
        /// How many callers wait for a lock. A call of `lead` also counts while it pauses between two terms.
        public let waiting: Int
        /// How many releases are kept for nodes that are away. They are sent when the nodes are back.
        public let owedReleases: Int
    }

    /// The state of this instance now. It sends no command, and needs no observer.
    public var health: Health {
        get async {
            let answering = Answering<RedlockCore.Health>()
            let health = await answering.wait { driver.post(.health(answering)) }
            return Health(
                nodes: nodes.count, voting: health.voting.count, quorum: quorum, spare: health.spare,
                hasQuorum: health.hasQuorum, leases: health.leases, waiting: health.waiting,
                owedReleases: health.owedReleases)
        }
    }

    /// The commands of locks that this instance has sent, to all nodes together.
    package var commandsSent: Int {
        get async {
            let answering = Answering<RedlockCore.Health>()
            return await answering.wait { driver.post(.health(answering)) }.commands
        }
    }
}
