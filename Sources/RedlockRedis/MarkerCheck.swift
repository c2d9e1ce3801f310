internal import RedlockCore

/// Discards grants that a server issued just after `FLUSHALL` or an eviction.
///
/// Neither closes a connection, and the next probe may be a second away. The rule: *every socket write that contains
/// lock commands ends with a read of the data-loss marker, and of `evicted_keys` if a lost key could change an answer.
/// The answers are delivered only if both are as in the last probe.* The reads need no extra round trip, and are shared
/// by all commands in the write. The server's policy cannot replace the count: it may be hidden, or have just changed.
///
/// If only the marker has changed, the connection is closed, and the next handshake reveals the data loss. A full cache
/// evicts all the time, and holders must still be able to renew. So this check leaves the connection open after an
/// eviction, and only the answers that a lost key could explain become errors, until a probe starts the quarantine.
struct MarkerCheck {
    private static let evicted = Answer.failed(.other, "the server is evicting keys, because its memory is full")

    /// The reply to the last probe's read of the data-loss marker.
    private var marker: Reply
    private var evictions: Int64?
    /// The answers that are held back until the next read of the data-loss marker.
    private var withheld: [(answer: Answer, mayFollowLoss: Bool)] = []

    init(marker: Reply, handshake: Handshake) {
        self.marker = marker
        evictions = try? handshake.primary.get().evictions
    }

    /// Whether the command must be followed by `INFO stats`, which costs the server more than a lock command does. A
    /// release needs it only on a server that evicts, where the count explains a changed marker.
    func readsEvictions(after verb: Verb) -> Bool {
        switch verb {
        case .acquire, .extend: true
        default: evictions ?? 0 > 0
        }
    }

    /// Appends the answer to `answers`, or holds it back until the data-loss marker has been checked. The order of the
    /// answers is preserved.
    ///
    /// - Parameter verb: The lock command that is answered; nil for other commands, which need no check.
    mutating func add(_ answer: Answer, of verb: Verb?, to answers: inout [Answer]) {
        guard verb != nil || !withheld.isEmpty else { return answers.append(answer) }
        let mayFollowLoss =
            switch (verb, answer) {
            case (.acquire, .granted), (.acquire, .tooLow), (.extend, .missing), (.extend, .refused): true
            default: false
            }
        withheld.append((answer, mayFollowLoss))
    }

    /// Delivers the answers that were waiting for these reads. Throws if only the marker has changed.
    ///
    /// - Parameter stats: The reply to `INFO stats`; nil if it was not sent.
    mutating func compare(marker: Reply, stats: Reply?, passingTo answers: inout [Answer])
        throws(ReplyReader.ProtocolError)
    {
        let hasEvicted = stats.map { ServerInfoReader.evictions(in: $0) != evictions } ?? false
        guard withheld.isEmpty || hasEvicted || marker == self.marker else { throw .markerChanged }
        for (answer, mayFollowLoss) in withheld { answers.append(hasEvicted && mayFollowLoss ? Self.evicted : answer) }
        withheld.empty()
    }

    /// Checks the withheld answers by the replies to a probe, and compares later reads with that probe. Later answers
    /// are safe, because the probe's answer tells the engine about a change first.
    mutating func compare(probe replies: [Reply], showing handshake: Handshake, passingTo answers: inout [Answer])
        throws(ReplyReader.ProtocolError)
    {
        let marker = replies[ServerInfoReader.markerReply]
        try compare(marker: marker, stats: replies[ServerInfoReader.statsReply], passingTo: &answers)
        self = MarkerCheck(marker: marker, handshake: handshake)
    }
}

extension ReplyReader.ProtocolError {
    static let markerChanged = Self(
        description:
            "the key \(DataLossMarker.name) has changed, as after FLUSHALL or when another client begins a quarantine")
}
