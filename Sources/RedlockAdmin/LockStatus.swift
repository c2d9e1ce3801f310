public import Redlock
internal import RedlockCore
internal import RedlockText

/// The holders of a lock and their remaining time, as reported by the nodes; see `Redlock.status(of:)`.
///
/// The status is a snapshot for diagnostics. Never use it to decide whether to write: acquire the lock instead.
public struct LockStatus: Hashable, Sendable {
    /// The state of the lock across all nodes.
    ///
    /// More values may be added, so a `switch` needs a `default` case.
    public struct State: RawRepresentable, Hashable, Sendable, CustomStringConvertible {
        /// The name of the state, as `redlock status --json` prints it.
        public let rawValue: String
        /// The name of the state.
        public var description: String { rawValue }

        /// Creates a state from its name.
        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// A quorum of nodes has the key of one holder.
        public static let held = State(rawValue: "held")
        /// No node that answered has a holder's key.
        public static let free = State(rawValue: "free")
        /// Nobody holds the lock, and another client can acquire it. A few nodes have a key from an attempt in
        /// progress, a crashed client or a lost lease.
        public static let leftover = State(rawValue: "leftover")
        /// Nobody holds the lock, and nobody can acquire it until keys expire: the nodes are split between several
        /// attempts.
        public static let split = State(rawValue: "split")
        /// Nobody holds the lock, and the nodes reserve it for the first request in ``LockStatus/waiters``.
        public static let reserved = State(rawValue: "reserved")
        /// Too few nodes answered to determine the state.
        public static let unclear = State(rawValue: "unclear")
    }

    /// The kind of lock stored on the nodes.
    ///
    /// More values may be added, so a `switch` needs a `default` case.
    public struct Kind: RawRepresentable, Hashable, Sendable, CustomStringConvertible {
        /// The name of the kind, as `redlock status --json` prints it.
        public let rawValue: String
        /// The name of the kind.
        public var description: String { rawValue }

        /// Creates a kind from its name.
        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// A lock with one holder.
        public static let exclusive = Kind(rawValue: "exclusive")
        /// A lock that several readers can hold at the same time.
        public static let shared = Kind(rawValue: "shared")
        /// A semaphore, whose holders have permits.
        public static let semaphore = Kind(rawValue: "semaphore")
    }

    /// A client that owns the lock's key on at least one node.
    public struct Owner: Hashable, Sendable {
        /// The owner ID of the lease: 40 hexadecimal digits. For a client of another library, the first 128 bytes of
        /// the stored value.
        public let id: String
        /// The client's name (`Redlock.Configuration.holder`), truncated to 128 bytes; empty if the client has no name.
        ///
        /// Anyone with write access to the nodes can put any characters into the name, and into ``id`` if `isForeign`
        /// is true. ``description`` escapes both values.
        public let name: String
        /// Whether the stored value is not in this library's format.
        public let isForeign: Bool
    }

    /// A request that is waiting for the lock.
    public struct Waiter: Hashable, Sendable {
        /// The name of the waiting client; see ``Owner/name``.
        public let name: String
        /// The kind of lock requested: `exclusive`, `shared` or `semaphore`.
        public let kind: Kind
    }

    /// The state of the lock on one node.
    public struct Node: Hashable, Sendable {
        /// The node's address, without user and password.
        public let node: String
        /// The owners of the key on this node: up to 256 for shared locks and semaphores; empty if there is no key.
        public let owners: [Owner]
        /// The first of ``owners``; nil if the node has no key.
        package var owner: Owner? { owners.first }
        /// The key's remaining TTL; nil if there is no key, or if the key has no expiry.
        public let remaining: Duration?
        /// The highest fencing token that the node accepted; nil if there is none, or its counter has expired.
        public let fencingToken: Int64?
        /// The etcd revision at which the key was last changed, as `etcdctl` prints it (`mod_revision`); nil for other
        /// stores.
        package let revision: Int64?
        /// The reason why the key could not be read from this node; nil on success.
        public let failure: Redlock.NodeVote?
        /// Whether the read failed because the stored value is too long.
        package let isValueTooLong: Bool
    }

    /// The resource that was queried.
    public let resource: Redlock.Resource
    /// The state of the lock across all nodes.
    public let state: State
    /// The holder. In the states `leftover`, `split` and `unclear`, this is the client that has keys on the largest
    /// number of nodes.
    public let owner: Owner?
    /// The value that the holder announces as the leader; nil if there is none. It may have any characters, which
    /// ``description`` escapes.
    public let announcedValue: String?
    private let announcedToken: Int64?
    /// The holders: up to 256 for shared locks and semaphores. Empty if the lock is not held.
    public let holders: [Owner]
    /// The total number of holders, including any that ``holders`` omits.
    public let holderCount: Int
    /// The waiting requests in queue order, at most 64. Only the first request of each process is listed.
    public let waiters: [Waiter]
    /// The kind of lock stored on the nodes; `exclusive` if no node has a key.
    public let kind: Kind
    /// The number of permits that the most recent client specified; nil unless the resource is a semaphore.
    public let permits: Int?
    /// The number of nodes that have a key of ``owner``.
    package let keys: Int
    /// The time until this state ends if no client does anything (normally, holders renew their leases). Nil in the
    /// states `free` and `unclear`, and if keys have no expiry.
    ///
    /// - `held`: until fewer than a quorum of nodes have the key. The holder's own validity ends a little earlier.
    /// - `split`: until somebody can acquire the lock.
    /// - `reserved`: until the first waiter loses its place in the queue, unless it renews that place. Zero on SQL and etcd.
    /// - `leftover`: until the last key of ``owner`` is gone.
    public let remaining: Duration?
    /// Whether new readers are refused because a writer or a semaphore request is waiting.
    package let hasWaitingWriter: Bool
    /// The state on each node, in the order of the node list.
    public let nodes: [Node]

    /// The token of a leader that announces a value, or else the highest fencing token that a node accepted; nil if
    /// there is none, or its counter has expired. Redis shows a counter for an hour after the grant. SQL and etcd keep
    /// it at least while the lock is held.
    public var fencingToken: Int64? { announcedToken ?? nodes.compactMap(\.fencingToken).max() }
    /// The number of nodes from which the key was read successfully.
    package var answers: Int { nodes.count { $0.failure == nil } }
}

// MARK: - From the nodes' replies

extension LockStatus {
    /// Builds the status from the nodes' reports on the resource's key.
    ///
    /// - Parameters:
    ///   - keys: Each node's report on the key, or its error.
    ///   - lists: The old and the new node list during a change of nodes; otherwise empty.
    ///   - vote: Converts a failure and the node's index to a `NodeVote`.
    init(
        of resource: Resource, keys: [Result<KeyReport, Vote.Failure>], nodes names: [String], lists: [NodeSet],
        vote: (Vote.Failure, Int) -> NodeVote
    ) {
        let report = LockReport(keys.map { try? $0.get() }, lists: lists)
        self.resource = resource
        state = report.state
        owner = report.value.map { Owner($0) }
        holders = report.holders.map { Owner($0) }
        announcedValue = report.announcement?.text
        announcedToken = report.announcement?.fencingToken
        holderCount = report.holderCount
        waiters = report.waiters.map { Waiter($0) }
        if case .sharedHolders(let want, _) = report.key {
            kind = Kind(want)
            permits = want.permits
        } else {
            kind = .exclusive
            permits = nil
        }
        hasWaitingWriter = report.hasWaitingWriter
        self.keys = report.nodes.count
        remaining = report.state == .free || report.state == .unclear ? nil : Self.duration(report.remaining)
        nodes = zip(keys, names.indices).map { key, index in
            switch key {
            case .success(let key):
                Node(
                    node: names[index],
                    owners: (key.value?.holders ?? []).map { Owner($0) },
                    remaining: key.value == nil ? nil : Self.duration(key.remaining), fencingToken: key.fencingCounter,
                    revision: key.revision, failure: nil, isValueTooLong: false)
            case .failure(let error):
                Node(
                    node: names[index], owners: [], remaining: nil, fencingToken: nil, revision: nil,
                    failure: vote(error, index), isValueTooLong: error == NodeError.tooLong.failure)
            }
        }
    }

    private static func duration(_ time: Nanoseconds) -> Duration? { time == .forever ? nil : Duration(time) }
}

extension LockStatus.Owner {
    init(_ value: StoredValue) {
        switch value {
        case .lock(let ownerID, let label):
            self.init(id: ownerID.description, name: label, isForeign: false)
        case .other(let bytes): self.init(id: StoredValue.cut(bytes), name: "", isForeign: true)
        case .sharedHolders, .reserved: preconditionFailure("the value has no single owner")
        }
    }
}

extension LockStatus.Waiter {
    init(_ entry: WaitQueue.Waiter) {
        self.init(name: entry.label, kind: LockStatus.Kind(entry.want))
    }
}

extension LockStatus.Kind {
    fileprivate init(_ want: Want) {
        self =
            switch want {
            case .whole: .exclusive
            case .share: .shared
            case .permit: .semaphore
            }
    }
}

// MARK: - Descriptions

extension LockStatus.Owner: CustomStringConvertible {
    /// The client's name and the first digits of the owner ID. If another program wrote the key, shows the stored value
    /// instead.
    public var description: String {
        isForeign ? "another program (value: \(id.printable))" : "\(processName), owner \(id.prefix(Self.shownDigits))"
    }

    /// The client's name for display, such as `web-3 (pid 4711)`, including any text that the client has added.
    package var processName: String {
        let words = name.printable.split(separator: " ").filter { !$0.hasPrefix("start=") }
        guard !words.isEmpty else { return "an unnamed client" }
        return words.map { $0.hasPrefix("pid=") ? "(pid \($0.dropFirst(4)))" : $0 }.joined(separator: " ")
    }

    /// The number of owner ID digits that are displayed. `Redlock.breakLock(_:ownerID:ifHolder:)` accepts a prefix of
    /// this length.
    package static let shownDigits = Lease.idDigits
}

extension LockStatus.Waiter: CustomStringConvertible {
    /// The client's name, marked if the request is for a shared lock: `web-3 pid=4711 (reader)`.
    public var description: String {
        (name.isEmpty ? "an unnamed client" : name.printable) + (kind == .shared ? " (reader)" : "")
    }
}

extension LockStatus: CustomStringConvertible {
    /// A one-line summary:
    /// `'invoice:42' is held by web-3 (pid 4711), owner 9f86d081884c, for another 7.2 s, on 4 of 5 nodes`.
    public var description: String {
        let someNodes = "\(keys) of \(nodes.count) nodes"
        let time = remaining.map { "for another \(Self.seconds($0))" }
        let who = state == .held ? describeHolders(by: \.description) : owner?.description ?? ""
        return switch state {
        case .held:
            "'\(resource)' is held by \(who), \(time ?? "with no expiry"), on \(someNodes)"
                + (hasWaitingWriter ? "; a writer is waiting, so new readers are refused" : "")
                + (announcedValue.map { "; it announces '\($0.printable)' with the token \(announcedToken ?? 0)" } ?? "")
        case .reserved:
            "nobody holds '\(resource)'; it is reserved for \(waiters.first?.description ?? "a waiting client")"
        case .free: "'\(resource)' is free"
        case .leftover where OwnerID((owner?.id ?? "").utf8)?.hasHoldMark == true:
            "'\(resource)' is free, except for requests with a minimum hold: \(someNodes) have that of \(who), \(time ?? "with no expiry")"
        case .leftover:
            "'\(resource)' is free; \(someNodes) have a key set by \(who), whose attempt is in progress or was abandoned; "
                + (remaining.map { "the key expires in \(Self.seconds($0))" } ?? "the key has no expiry")
        case .split:
            "nobody holds '\(resource)', and \(kind == .exclusive ? "nobody can" : "some clients cannot") acquire it "
                + (remaining.map { "for \(Self.seconds($0))" } ?? "until the keys are deleted")
                + ": the nodes are split between several attempts"
        default:
            "cannot determine who holds '\(resource)': \(answers) of \(nodes.count) nodes answered"
                + (owner == nil ? "" : "; \(someNodes) have a key set by \(who)")
        }
    }

    package func describeHolders(by name: (Owner) -> String) -> String {
        let names = holders.listed(of: holderCount, name)
        return switch kind {
        case .shared: (holderCount == 1 ? "a reader: " : "\(holderCount) readers: ") + names
        case .semaphore: "\(names) (\(holders.count) of \(max(permits ?? 0, holders.count)) permits taken)"
        default: names
        }
    }

    /// Formats a duration in seconds with one decimal, rounded up: `7.2 s`.
    package static func seconds(_ time: Duration) -> String {
        let tenths = Int((time / .milliseconds(100)).rounded(.up))
        return "\(tenths / 10).\(tenths % 10) s"
    }
}

extension [LockStatus.Owner] {
    /// Lists the first three owners, followed by "and N more" if there are others.
    package func listed(of total: Int? = nil, _ text: (Element) -> String) -> String {
        let shown = Swift.min(3, count)
        let omitted = (total ?? count) - shown
        return prefix(shown).map(text).joined(separator: ", ") + (omitted > 0 ? " and \(omitted) more" : "")
    }
}
