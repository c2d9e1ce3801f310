package import RedlockCore

/// The newest records that the nodes have under some keys.
///
/// Any two quorums share a node, so a reading from a quorum finds every record that a quorum has stored. It may also find a record whose
/// writer reached only a few nodes. The ``writeBacks`` give that to the others, so that no later reading finds less (Attiya, Bar-Noy and
/// Dolev, "Sharing memory robustly in message-passing systems", 1995). They also restore it on a node that has lost it.
package struct RecordReading: Sendable {
    /// One for each key; an empty record if no node has one.
    package private(set) var records: [JobRecord] = []
    /// The writes of the records that are not known to be on all nodes.
    package private(set) var writeBacks: [Command] = []
    /// For each node, `granted` or why its answers are of no use.
    package private(set) var votes: [Vote]

    /// What one node has under one key.
    private struct Copy {
        let record: JobRecord
        let remaining: Nanoseconds
    }

    package static func request(for keys: [[UInt8]]) -> AdminRequest {
        .send(keys.map { Command(asking: .value, key: $0) })
    }

    /// - Parameter answers: Those to ``request(for:)``.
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

    /// Nil if the key holds something else.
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
    /// - Parameter lifetime: In milliseconds; nil for no expiry.
    static func write(_ record: JobRecord, under key: [UInt8], for lifetime: Int64?) -> Command {
        Command(.write(record.value(under: key), milliseconds: lifetime), key: key, ownerID: .anonymous)
    }
}

extension AdminRequest.Answers {
    /// `granted` if the node has carried out all commands, and otherwise why not.
    package var vote: Vote {
        guard !isSuccess else { return .granted }
        return failure.map(Vote.failed) ?? all.first { $0.errorKind != nil }?.vote ?? .pending
    }
}

extension [Vote] {
    package var granting: NodeSet { NodeSet(first: count).filter { self[$0] == .granted } }
}
