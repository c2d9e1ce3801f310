internal import RedlockCore

/// Keeps a grant from counting that a server gave right after `FLUSHALL`.
///
/// A flush ends no connection, and the next probe may be a second away. The rule: *a write with commands for locks ends with a read of
/// the node's record, and their answers are passed on only if the record is the same as before them.* Otherwise the connection ends,
/// and the next handshake shows the loss. The read costs no round trip, and all commands of a write share it.
struct MarkerCheck {
    /// The reply to the last read of the record.
    private var marker: Reply
    /// The answers since the first one that needs the check.
    private var withheld: [Answer] = []

    init(marker: Reply) { self.marker = marker }

    /// Passes an answer on, or holds it back. Answers keep their order.
    mutating func add(_ answer: Answer, needsCheck: Bool, to answers: inout [Answer]) {
        if needsCheck || !withheld.isEmpty { withheld.append(answer) } else { answers.append(answer) }
    }

    /// Takes a read of the record, and passes on the answers that came before it.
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
