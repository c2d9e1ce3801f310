internal import RedlockCore

extension Redlock {
    /// One node's response to a lock operation, as reported in errors and events.
    public struct NodeVote: Hashable, Sendable, CustomStringConvertible {
        /// The kind of a vote.
        ///
        /// More may be added, so a `switch` over them needs a default.
        public struct Kind: RawRepresentable, Hashable, Sendable, CustomStringConvertible {
            /// The name, as it appears in logs.
            public let rawValue: String
            /// The name of the kind.
            public var description: String { rawValue }

            /// Creates a kind from its name.
            public init(rawValue: String) {
                self.rawValue = rawValue
            }

            /// The node acquired, extended or deleted the key.
            public static let granted = Kind(rawValue: "granted")
            /// The node set the key, but rejected the proposed fencing token because it has seen a higher token.
            public static let fencingTokenTooLow = Kind(rawValue: "fencingTokenTooLow")
            /// The node's key holds the owner ID of another client.
            public static let heldByAnother = Kind(rawValue: "heldByAnother")
            /// The node does not have the key, or no longer has it.
            public static let missing = Kind(rawValue: "missing")
            /// The node had not answered yet when the other votes decided the outcome.
            ///
            /// After a pause of this process, a node is also `pending` until it answers a newly sent command.
            public static let pending = Kind(rawValue: "pending")
            /// The node was not asked, because another task of this process holds the lock or is ahead in the queue.
            public static let notAsked = Kind(rawValue: "notAsked")
            /// The node did not answer within the node timeout.
            public static let timedOut = Kind(rawValue: "timedOut")
            /// There is no connection to the node, or the connection closed before the node answered.
            /// ``NodeVote/detail`` gives the cause. This is also the vote of a node that cannot grant locks to this
            /// client, such as a replica, a Sentinel, or a node with too many clients.
            public static let unreachable = Kind(rawValue: "unreachable")
            /// The node answered with an error.
            public static let errorReply = Kind(rawValue: "errorReply")
            /// The node is temporarily in quarantine, because it may have lost locks that it granted.
            /// ``NodeVote/detail`` gives the cause.
            public static let quarantined = Kind(rawValue: "quarantined")
            /// The node was not asked, because it is the same server as another node in the list. The detail names that
            /// node.
            public static let sameServer = Kind(rawValue: "sameServer")
            /// Too many commands are already waiting for the nodes. This node was not asked.
            public static let overloaded = Kind(rawValue: "overloaded")
        }

        /// The endpoint of the node, `host:port` or a path, without user and password.
        public let node: String
        /// The kind of the vote.
        public let kind: Kind
        /// Details of the vote, or nil:
        ///
        /// - After a failure: the error of the server or of the system.
        /// - If the request was blocked within this process: a note that another task holds the lock or is ahead in the
        ///   queue.
        /// - For a `pending` vote after a process pause: a note that the node has not answered since the pause.
        public let detail: String?
        /// The remaining quarantine time when a `quarantined` vote was made; nil for other kinds.
        public let quarantineEndsIn: Duration?

        /// Creates a vote as the library reports it, for tests of code that reads votes.
        public init(node: String, kind: Kind, detail: String? = nil, quarantineEndsIn: Duration? = nil) {
            self.node = node
            self.kind = kind
            self.detail = detail
            self.quarantineEndsIn = quarantineEndsIn
        }

        /// The vote as one line of text, such as `10.0.0.1:6379: OOM command not allowed …`.
        public var description: String { "\(node): \(text)" }

        package var text: String {
            let reason = detail ?? kind.rawValue.inWords
            return quarantineEndsIn.map { "\(reason); \(Nanoseconds($0).secondsRoundedUp) s of quarantine left" }
                ?? reason
        }
    }
}

extension [Redlock.NodeVote] {
    /// A list of the failed nodes, grouped by reason: ` (a, b: Connection refused; c: timed out)`. Empty if no node
    /// failed.
    package var failuresText: String {
        let failures = filter { [.timedOut, .unreachable, .errorReply, .quarantined, .sameServer].contains($0.kind) }
        let groups = Dictionary(grouping: failures, by: \.text).map { reason, votes in
            "\(votes.map(\.node).joined(separator: ", ")): \(reason)"
        }
        let pointer = contains { $0.kind == .quarantined } ? [Quarantine.pointer] : []
        return groups.isEmpty ? "" : " (\((groups.sorted() + pointer).joined(separator: "; ")))"
    }

    /// The time until enough nodes for a quorum have left their quarantine; nil if the quarantine is not what prevents
    /// a quorum.
    package var quarantineLeft: Duration? {
        let usable = count { [.granted, .fencingTokenTooLow, .heldByAnother, .pending].contains($0.kind) }
        let missing = Rules.quorum(of: count) - usable
        let times = compactMap(\.quarantineEndsIn).sorted()
        return missing > 0 ? times.dropFirst(missing - 1).first : nil
    }
}

extension String {
    /// The camel-case string as separate words: `timedOut` becomes `timed out`.
    package var inWords: String { map { $0.isUppercase ? " \($0.lowercased())" : "\($0)" }.joined() }
}

extension Redlock.NodeVote {
    /// Converts a vote of the engine to a public vote.
    ///
    /// - Parameters:
    ///   - detail: The detail text to use if the vote has no detail of its own.
    ///   - name: Returns the endpoint of the node with the given index.
    init(_ vote: Vote, node: String, detail: String? = nil, name: (Int) -> String) {
        let ownDetail: String?
        self.node = node
        (kind, ownDetail) =
            switch vote {
            case .pending: (.pending, nil)
            case .granted: (.granted, nil)
            case .fencingTokenTooLow(let highest): (.fencingTokenTooLow, "its fencing counter is \(highest)")
            case .heldByAnother: (.heldByAnother, nil)
            case .missing: (.missing, nil)
            case .notAsked: (.notAsked, nil)
            case .failed(.timedOut): (.timedOut, nil)
            case .failed(.stalled): (.timedOut, "timed out, and has not answered since")
            case .failed(.unreachable(let reason)), .failed(.connectionLost(let reason)): (.unreachable, reason)
            case .failed(.errorReply(let text)): (.errorReply, text)
            case .failed(.protocolViolation(let what)): (.errorReply, "unexpected reply: \(what)")
            case .failed(.implausibleCounter(let counter)): (.errorReply, Self.implausible(counter))
            case .failed(.overloaded): (.overloaded, nil)
            case .failed(.sameServer(let first)): (.sameServer, "the same server as \(name(first))")
            case .failed(.quarantined(let quarantine, _)): (.quarantined, quarantine.message)
            }
        self.detail = ownDetail ?? detail
        quarantineEndsIn =
            if case .failed(.quarantined(let quarantine, let moment)) = vote {
                Duration(quarantine.until - moment)
            } else { nil }
    }
}

extension Redlock.NodeVote {
    private static func implausible(_ counter: Int64) -> String {
        "the node reports the fencing counter \(counter), which is implausibly high; "
            + "see docs/operations/maintenance.md#correcting-a-fencing-counter"
    }
}
