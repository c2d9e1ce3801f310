internal import RedlockCore
internal import RedlockText

extension Redlock {
    /// Who leads, as ``leader(of:)`` and ``leaders(of:)`` report it.
    ///
    /// Use it only as a hint for routing. The leader may have changed when your request arrives, so the receiver must
    /// check that it still leads.
    public enum Leadership: Hashable, Sendable {
        /// A quorum of nodes has the lease of this leader.
        case leader(Leader)
        /// The nodes have confirmed that nobody leads.
        case noLeader
        /// Too few nodes have answered, or they are in quarantine and may have lost the lock. A leader may still be
        /// working.
        case unknown

        /// The leader; nil if there is none, or if it is unknown.
        public var leader: Leader? { if case .leader(let leader) = self { leader } else { nil } }
    }

    /// One term of a leader. Anyone with write access to the nodes can set its strings; ``description`` escapes them.
    public struct Leader: Hashable, Sendable {
        /// The value that the leader has announced; nil if it announces none.
        public let value: String?
        /// The ``Redlock/Term/fencingToken`` of the term; nil if the leader announces no value.
        public let fencingToken: Int64?
        /// The name of the leader's process (``Redlock/Configuration/holder``); empty if it has none.
        public let holder: String
        /// The ``Redlock/Lease/id`` of the term's lease, which differs in each term.
        public let leaseID: String

        /// Creates a leader, for a test of code that forwards requests.
        public init(value: String?, fencingToken: Int64? = nil, holder: String = "", leaseID: String = "") {
            self.value = value
            self.fencingToken = fencingToken
            self.holder = holder
            self.leaseID = leaseID
        }
    }
}

extension Redlock.Leadership: CustomStringConvertible {
    init(_ leadership: RedlockCore.Leadership) {
        switch leadership {
        case .noLeader: self = .noLeader
        case .unknown: self = .unknown
        case .leader(let leader):
            self = .leader(
                Redlock.Leader(
                    value: leader.announcement?.text, fencingToken: leader.announcement?.fencingToken,
                    holder: leader.label, leaseID: String(leader.ownerID.description.prefix(Lease.idDigits))))
        }
    }

    /// The leader's description, `no leader` or `unknown`.
    public var description: String { leader?.description ?? (self == .noLeader ? "no leader" : "unknown") }
}

extension Redlock.Leader: CustomStringConvertible {
    /// The value, or else the holder's name, and the token: `http://10.0.0.7:8080 (token 1798761600000000)`.
    public var description: String {
        let name = [value, holder].compactMap(\.self).first { !$0.isEmpty } ?? "an unnamed client"
        return name.printable + (fencingToken.map { " (token \($0))" } ?? "")
    }
}
