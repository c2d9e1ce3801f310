package import RedlockCore

/// The result of a quorum read: the newest job record under each of the requested keys.
///
/// Any two quorums share a node, so a quorum read finds every record that a quorum has stored. The read may also find a
/// record whose writer reached only a few nodes. The ``writeBacks`` copy such a record to the other nodes, so that no
/// later read returns an older one (Attiya, Bar-Noy and Dolev, "Sharing memory robustly in message-passing systems",
/// 1995). They also restore a record on a node that has lost it.
package struct RecordReading: Sendable {
    /// The newest record for each key; an empty record if no node has the key.
    package private(set) var records: [JobRecord] = []
    /// The commands that copy the newest records to the nodes that may lack them.
    package private(set) var writeBacks: [Command] = []
    /// The result for each node: `granted` if the node's replies are usable, and otherwise the failure.
    package private(set) var votes: [Vote]

    /// One node's copy of a record, with the remaining TTL of its key.
    private struct Copy {
        let record: JobRecord
        let remaining: Nanoseconds
    }

    package static func request(for keys: [[UInt8]]) -> AdminRequest {
        .send(keys.map { Command(asking: .value, key: $0) })
    }

    /// Finds the newest record for each key.
    ///
    /// - Parameter answers: Each node's replies to ``request(for:)``.
    package init(of keys: [[UInt8]], from answers: [AdminRequest.Answers]) {
        votes = answers.map(\.vote)
        for (index, key) in keys.enumerated() {
            var copies: [Copy] = []
            for node in votes.granting {
                if let copy = Self.copy(in: answers[node].all[index]) {
                    copies.append(copy)
                } else {
                    let name = StoredValue.cut(key)
                    votes[node] = .failed(
                        .protocolViolation("the key '\(name)' does not contain a job record; delete it"))
                }
            }
            addNewest(of: copies, under: key)
        }
    }

    /// Decodes one node's reply; nil if the key holds something other than a job record.
    private static func copy(in answer: Answer) -> Copy? {
        guard case .key(let report) = answer else { return nil }
        guard let value = report.value else { return Copy(record: JobRecord(), remaining: .zero) }
        return VersionedValue(value).flatMap(JobRecord.init).map { Copy(record: $0, remaining: report.remaining) }
    }

    private mutating func addNewest(of copies: [Copy], under key: [UInt8]) {
        let newest = copies.max { $0.record.storedVersion(under: key) < $1.record.storedVersion(under: key) }
        records.append(newest?.record ?? JobRecord())
        let version = newest?.record.storedVersion(under: key)
        let isOnAllNodes = copies.count { $0.record.storedVersion(under: key) == version } == votes.count
        guard let newest, newest.remaining > .zero, !isOnAllNodes else { return }
        let lifetime = newest.remaining == .forever ? nil : newest.remaining.millisecondsRoundedUp
        writeBacks.append(.write(newest.record, under: key, for: lifetime))
    }
}

extension Command {
    /// The command that stores a job record under a key.
    ///
    /// - Parameter lifetime: The key's TTL in milliseconds; nil for no expiry.
    static func write(_ record: JobRecord, under key: [UInt8], for lifetime: Int64?) -> Command {
        Command(.write(record.value(under: key), milliseconds: lifetime), key: key, ownerID: .anonymous)
    }
}

extension AdminRequest.Answers {
    /// The node's replies as one vote: `granted` if all commands succeeded, and otherwise the failure or `pending`.
    package var vote: Vote {
        guard !isSuccess else { return .granted }
        return failure.map(Vote.failed) ?? all.first { $0.errorKind != nil }?.vote ?? .pending
    }
}

extension [Vote] {
    package var granting: NodeSet { NodeSet(first: count).filter { self[$0] == .granted } }
}
