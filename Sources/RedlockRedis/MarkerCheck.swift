internal import RedlockCore

/// Discards grants that a server issued just after `FLUSHALL`.
///
/// `FLUSHALL` does not close connections, and the next periodic check of the server may be a second away. The rule:
/// *every socket write that contains lock commands ends with a read of the data-loss marker, and the answers to those
/// commands are delivered only if the marker has not changed.* Otherwise the connection is closed, and the next
/// handshake reveals the data loss. The read needs no extra round trip, and is shared by all commands in the write.
struct MarkerCheck {
    /// The reply to the last read of the data-loss marker.
    private var marker: Reply
    /// The answers that are held back until the next read of the data-loss marker.
    private var withheld: [Answer] = []

    init(marker: Reply) { self.marker = marker }

    /// Appends the answer to `answers`, or holds it back until the data-loss marker has been checked. The order of the
    /// answers is preserved.
    mutating func add(_ answer: Answer, needsCheck: Bool, to answers: inout [Answer]) {
        if needsCheck || !withheld.isEmpty { withheld.append(answer) } else { answers.append(answer) }
    }

    /// Delivers the answers that were waiting for this read of the data-loss marker. If the marker has changed, such
    /// answers are unsafe, so this method throws.
    mutating func compare(_ reply: Reply, passingTo answers: inout [Answer]) throws(ReplyReader.ProtocolError) {
        guard withheld.isEmpty || reply == marker else { throw .markerChanged }
        marker = reply
        answers += withheld
        withheld.empty()
    }
}

extension ReplyReader.ProtocolError {
    static let markerChanged = Self(
        description: "the key \(DataLossMarker.name) has changed, possibly because of FLUSHALL")
}
