public import Redlock
internal import RedlockCore
internal import RedlockPlatform

/// Who holds a lock, since when and for how long, as its nodes say it; see `Redlock.status(of:)`.
///
/// It is true for the moment at which the nodes answered, and for people. Never decide by it whether to write: acquire the lock.
public struct LockStatus: Hashable, Sendable {
    /// What the nodes say together.
    ///
    /// More may be added, so a `switch` over them needs a default.
    public struct State: RawRepresentable, Hashable, Sendable, CustomStringConvertible {
        /// The name, as `redlock status --json` prints it.
        public let rawValue: String
        /// The name.
        public var description: String { rawValue }

        /// Creates a state from its name.
        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// A quorum of nodes has the key of one holder.
        public static let held = State(rawValue: "held")
        /// No node that answered has a holder's key.
        public static let free = State(rawValue: "free")
        /// Nobody holds the lock, and another client can acquire it. A few nodes have a key of an attempt that is under way, or
        /// whose client died, or of a lost lease.
        public static let leftover = State(rawValue: "leftover")
        /// Nobody holds the lock, and nobody can acquire it until keys expire: several attempts share the nodes.
        public static let split = State(rawValue: "split")
        /// Nobody holds the lock, and the nodes keep it for the first request of ``LockStatus/waiters``.
        public static let reserved = State(rawValue: "reserved")
        /// Too few nodes answered.
        public static let unclear = State(rawValue: "unclear")
    }

    /// What the nodes have keys of.
    ///
    /// More may be added, so a `switch` over them needs a default.
    public struct Kind: RawRepresentable, Hashable, Sendable, CustomStringConvertible {
        /// The name, as `redlock status --json` prints it.
        public let rawValue: String
        /// The name.
        public var description: String { rawValue }

        /// Creates a kind from its name.
        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// A lock with one holder.
        public static let exclusive = Kind(rawValue: "exclusive")
        /// Readers, who hold the lock beside each other.
        public static let shared = Kind(rawValue: "shared")
        /// Holders of permits.
        public static let semaphore = Kind(rawValue: "semaphore")
    }

    /// A client that has keys.
    public struct Owner: Hashable, Sendable {
        /// The owner ID of the lease: 40 hexadecimal digits. For a client of another library, the first 128 bytes that it stores.
        public let id: String
        /// How the client names itself (`Redlock.Configuration.holder`); empty if it does not. It is cut after 128 bytes.
        ///
        /// Anybody who may write to the nodes can put any characters here, and into a foreign ``id``. ``description`` escapes
        /// them.
        public let name: String
        /// Whether the value is none of this library's.
        public let isForeign: Bool
    }

    /// A request that waits for the lock.
    public struct Waiter: Hashable, Sendable {
        /// How its client names itself; see ``Owner/name``.
        public let name: String
        /// What it waits for: `exclusive`, `shared` or `semaphore`.
        public let kind: Kind
    }

    /// What one node says.
    public struct Node: Hashable, Sendable {
        /// The endpoint, without user and password.
        public let node: String
        /// Whose key the node has: several for readers and permits, at most 256; empty for no key.
        public let owners: [Owner]
        /// The first of them; nil for no key.
        package var owner: Owner? { owners.first }
        /// How long the node keeps the key; nil if there is no key, or if the key has no expiry.
        public let remaining: Duration?
        /// The highest fencing token that the node accepted; nil for none.
        public let fencingToken: Int64?
        /// The revision of etcd at which the key was last changed, as `etcdctl` prints it (`mod_revision`); nil for other stores.
        package let revision: Int64?
        /// Why the node did not say whose key it has; nil if it did.
        public let failure: Redlock.NodeVote?
        /// Whether the failure is a value that is too long to be read.
        package let isValueTooLong: Bool
    }

    /// What was asked for.
    public let resource: Redlock.Resource
    /// What the nodes say together.
    public let state: State
    /// The holder; in the states `leftover`, `split` and `unclear`, the client with keys on most nodes.
    public let owner: Owner?
    /// The holders: several if the lock is for readers or has permits, and at most 256. Empty if the lock is not held.
    public let holders: [Owner]
    /// The number of all holders.
    public let holderCount: Int
    /// The requests that wait, in the order in which they get the lock: the first of each process, and at most 64. Empty on stores
    /// other than Redis and Valkey.
    public let waiters: [Waiter]
    /// What the nodes have keys of; `exclusive` if they have none.
    public let kind: Kind
    /// The number of permits that the latest client has named; nil unless the resource is a semaphore.
    public let permits: Int?
    /// How many nodes have a key of ``owner``.
    package let keys: Int
    /// How long this state lasts if no client does anything; holders renew their leases. Nil in the states `free` and `unclear`,
    /// and if keys have no expiry.
    ///
    /// - `held`: until a quorum of keys is gone. The holder's own validity ends a little earlier.
    /// - `split`: until somebody can acquire the lock.
    /// - `reserved`: until the first request is passed over, unless that renews its place.
    /// - `leftover`: until the last key of ``owner`` is gone.
    public let remaining: Duration?
    /// Whether new readers are refused because a writer waits, or a request for a permit.
    package let hasWaitingWriter: Bool
    /// Each node, in the order of the list.
    public let nodes: [Node]

    /// The highest fencing token that a node accepted; nil for none.
    public var fencingToken: Int64? { nodes.compactMap(\.fencingToken).max() }
    /// How many nodes said whose key they have.
    package var answers: Int { nodes.count { $0.failure == nil } }
}

// MARK: - From the nodes' replies

extension LockStatus {
    /// - Parameters:
    ///   - keys: What each node says, or why it says nothing.
    ///   - lists: See `Quorum.init(nodes:lists:)`.
    ///   - vote: Makes a vote of a node's failure.
    init(
        of resource: Resource, keys: [Result<KeyReport, Vote.Failure>], nodes names: [String], lists: [NodeSet],
        vote: (Vote.Failure, Int) -> NodeVote
    ) {
        let report = LockReport(keys.map { try? $0.get() }, lists: lists)
        self.resource = resource
        state =
            switch report.state {
            case .held: .held
            case .free: .free
            case .leftover: .leftover
            case .split: .split
            case .reserved: .reserved
            case .unclear: .unclear
            }
        owner = report.value.map { Owner($0) }
        holders = report.holders.map { Owner($0) }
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
        case .sharedHolders, .reserved: preconditionFailure("it has not one owner")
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

// MARK: - Words

extension LockStatus.Owner: CustomStringConvertible {
    /// The name, and the first digits of the owner ID.
    public var description: String {
        isForeign ? "another program (value: \(id.printable))" : "\(processName), owner \(id.prefix(Self.shownDigits))"
    }

    /// `web-3 (pid 4711)`, and the text that the client has added to its name.
    package var processName: String {
        let words = name.printable.split(separator: " ").filter { !$0.hasPrefix("start=") }
        guard !words.isEmpty else { return "an unnamed client" }
        return words.map { $0.hasPrefix("pid=") ? "(pid \($0.dropFirst(4)))" : $0 }.joined(separator: " ")
    }

    /// Digits of an owner ID that `Redlock.breakLock(_:ownerID:ifHolder:)` accepts in its place.
    package static let shownDigits = Lease.idDigits
}

extension LockStatus.Waiter: CustomStringConvertible {
    /// The name, and what is unusual about the request: `web-3 pid=4711 (reader)`.
    public var description: String {
        (name.isEmpty ? "an unnamed client" : name.printable) + (kind == .shared ? " (reader)" : "")
    }
}

extension LockStatus: CustomStringConvertible {
    /// One line: `'invoice:42' is held by web-3 (pid 4711), owner 9f86d081884c, for another 7.2 s, on 4 of 5 nodes`.
    public var description: String {
        let someNodes = "\(keys) of \(nodes.count) nodes"
        let time = remaining.map { "for another \(Self.seconds($0))" }
        let who = state == .held ? describeHolders(by: \.description) : owner?.description ?? ""
        return switch state {
        case .held:
            "'\(resource)' is held by \(who), \(time ?? "with no expiry"), on \(someNodes)"
                + (hasWaitingWriter ? "; a writer is waiting, so new readers are refused" : "")
        case .reserved:
            "nobody holds '\(resource)'; it is reserved for \(waiters.first?.description ?? "a client that waits")"
        case .free: "'\(resource)' is free"
        case .leftover:
            "'\(resource)' is free; \(someNodes) have a key of \(who), whose attempt is under way or has died; "
                + (remaining.map { "it expires in \(Self.seconds($0))" } ?? "it has no expiry")
        case .split:
            "nobody holds '\(resource)', and \(kind == .exclusive ? "nobody can" : "some clients cannot") acquire it "
                + (remaining.map { "for \(Self.seconds($0))" } ?? "until somebody deletes keys")
                + ": several attempts share the nodes"
        default:
            "it is not known who holds '\(resource)': \(answers) of \(nodes.count) nodes answered"
                + (owner == nil ? "" : "; \(someNodes) have a key of \(who)")
        }
    }

    package func describeHolders(by name: (Owner) -> String) -> String {
        let names = holders.listed(of: holderCount, name)
        return switch kind {
        case .shared: (holderCount == 1 ? "a reader: " : "\(holderCount) readers: ") + names
        case .semaphore: "\(holders.count) of \(max(permits ?? 0, holders.count)) permits: \(names)"
        default: names
        }
    }

    /// Tenths of a second, rounded up.
    package static func seconds(_ time: Duration) -> String {
        let tenths = Int((time / .milliseconds(100)).rounded(.up))
        return "\(tenths / 10).\(tenths % 10) s"
    }
}

extension [LockStatus.Owner] {
    /// The first few, and how many more there are.
    package func listed(of total: Int? = nil, _ text: (Element) -> String) -> String {
        let shown = Swift.min(3, count)
        let omitted = (total ?? count) - shown
        return prefix(shown).map(text).joined(separator: ", ") + (omitted > 0 ? " and \(omitted) more" : "")
    }
}
