/// One line of output from a client process of a live run: a worker's action or result, with a timestamp.
struct ClientReport: Hashable, Sendable {
    enum Kind: String, Sendable {
        /// All nodes are connected.
        case ready
        /// `other` is the time since the request arrived.
        case asked
        /// `value` is the end of validity, `other` the fencing token, zero for none.
        case granted
        case refused
        /// `value` is the end of validity.
        case extended
        case notExtended = "not-extended"
        /// An ``Adapter`` reported a renewal after its lease had ended.
        case renewedTooLate = "renewed-too-late"
        case lost
        /// The holder releases the lease and no longer relies on it. `value` is the end of validity that the lease had.
        case releasing
        case released
        /// A write leaves the process. `value` is when the lease was checked, `other` is when the write was due to
        /// leave.
        case written
        /// The holder checked the lease, and did not write.
        case writeRefused = "write-refused"
        /// A node answered a command with an error.
        case errorReply = "error-reply"
        /// A lease of the process was repaired: its key was set again on a node.
        case repaired
        /// The library reports that its engine makes no progress; `text` is the reason.
        case noProgress = "no-progress"
        /// The node `other` is in quarantine until `value`.
        case quarantined
        /// The program of an ``Adapter`` has broken the protocol; `text` says how.
        case adapterFailed = "adapter-failed"
        /// A worker makes no more requests.
        case ended
        /// A worker could not follow an order; `text` says why.
        case skipped
    }

    var kind: Kind
    /// The time on ``MachineClock``.
    var at: Int64
    var worker = 0
    var resource = 0
    /// The number of the grant within the client process.
    var hold: Int?
    var value: Int64 = 0
    var other: Int64 = 0
    var text = ""

    init(_ kind: Kind, at: Int64, worker: Int = 0) {
        self.kind = kind
        self.at = at
        self.worker = worker
    }

    /// Whether a request got no decision from a quorum.
    var isFailure: Bool { kind == .refused && ["unavailable", "expired", "accessDenied"].contains(text) }

    var line: String {
        "\(kind.rawValue) \(at) \(worker) \(resource) \(hold?.description ?? "-") \(value) \(other) \(text)"
    }

    /// Parses a line; nil if it is invalid.
    init?(line: String) {
        let words = line.split(separator: " ", maxSplits: 7, omittingEmptySubsequences: false)
        guard words.count == 8, let kind = Kind(rawValue: String(words[0])), let at = Int64(words[1]),
            let worker = Int(words[2]), let resource = Int(words[3]),
            let value = Int64(words[5]), let other = Int64(words[6])
        else { return nil }
        self.kind = kind
        self.at = at
        self.worker = worker
        self.resource = resource
        hold = Int(words[4])
        self.value = value
        self.other = other
        text = String(words[7])
    }
}
