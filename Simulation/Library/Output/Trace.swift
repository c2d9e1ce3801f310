package import RedlockJSON

/// One event in the trace of a run. The trace is for people and tools that need more detail than the verdict.
package struct TraceRecord: Hashable, Sendable {
    package enum Kind: String, Hashable, Sendable {
        case attempt
        case send
        case execute
        case reply
        case answer
        /// A request got no decision from a quorum.
        case failure
        /// A holder is told that it has lost its lock.
        case loss
        /// A lease is valid until `value`.
        case hold
        case holdEnd = "hold-end"
        /// A client asks the node for no new lock until `value`.
        case quarantine
        /// The key that a node has for a resource, from now on.
        case key
        case node
        case client
        case fault
        case faultEnd = "fault-end"
        /// The protected resource accepts a write. If it is stale, a `staleWrite` comes before it.
        case write
        case staleWrite = "stale-write"
        case fencedWrite = "fenced-write"
        case violation
        /// A client could not follow a step of the script.
        case skipped
    }

    package var at: Int64
    package var kind: Kind
    package var client: Int
    package var node: Int
    package var worker: Int
    package var resource: Int
    package var attempt: Int32
    /// An expiry in nanoseconds of true time, or the index of a fault.
    package var value: Int64
    package var text: String
    package var fencingToken: Int64?

    package init(
        _ kind: Kind, at: Int64, client: Int = -1, node: Int = -1, worker: Int = -1, resource: Int = -1,
        attempt: Int32 = -1, value: Int64 = -1, text: String = ""
    ) {
        self.kind = kind
        self.at = at
        self.client = client
        self.node = node
        self.worker = worker
        self.resource = resource
        self.attempt = attempt
        self.value = value
        self.text = text
    }

    /// The record as a line of a trace file.
    package var line: String { json.text + "\n" }

    /// Everything counts from 1 here, as in messages.
    package var json: JSON {
        func present(_ number: Int) -> JSON? { number < 0 ? nil : JSON(number + 1) }
        let isTime = ![.fault, .faultEnd].contains(kind)
        return .record([
            "at_us": .number(at / 1_000), "kind": .string(kind.rawValue), "client": present(client),
            "node": present(node), "worker": present(worker), "resource": present(resource),
            "attempt": present(Int(attempt)),
            "until_us": isTime && value >= 0 ? .number(value / 1_000) : nil,
            "token": fencingToken.map(JSON.number),
            "text": text.isEmpty ? nil : .string(text),
        ])
    }
}
