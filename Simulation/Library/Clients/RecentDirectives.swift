import RedlockCore

/// A ring buffer of the most recent directives from all clients' engines.
struct RecentDirectives: Sendable {
    /// How many directives are kept.
    static let limit = 8

    private var directives: [(directive: Directive, client: Int, time: Int64)] = []
    /// The index of the oldest directive, after the limit is reached.
    private var oldest = 0

    mutating func add(_ directive: Directive, of client: Int, at time: Int64) {
        guard directives.count == Self.limit else { return directives.append((directive, client, time)) }
        directives[oldest] = (directive, client, time)
        oldest = (oldest + 1) % Self.limit
    }

    var words: [String] {
        (directives[oldest...] + directives[..<oldest]).map {
            "\(Format.seconds($0.time)) \(client: $0.client): \($0.directive.words)"
        }
    }
}

extension Directive {
    /// A short description for people.
    var words: String {
        func list(_ nodes: NodeSet) -> String { nodes.map { String($0 + 1) }.joined(separator: " ") }
        return switch self {
        case .dial(let node, let id): "dial \(node: node) for \(id.role)"
        case .endDial(let node, _): "end a dial to \(node: node)"
        case .select(let node, _): "connect \(node: node)"
        case .disconnect(let node, _, _): "disconnect \(node: node)"
        case .broadcast(let command, let targets, _, _): "\(command.words) to \(list(targets))"
        case .send(let command, let node): "\(command.words) to \(node: node)"
        case .subscribe(_, let node, _): "subscribe at \(node: node)"
        case .unsubscribe(_, let node, _): "unsubscribe at \(node: node)"
        case .endParts(let votes): "\(votes.count) votes are over"
        case .answer(let answer): "answer: \(answer.name)"
        case .awaitVotes: "await the votes"
        case .report: "report"
        case .closed: "closed"
        }
    }
}

extension CallerAnswer {
    fileprivate var name: String {
        switch self {
        case .granted: "granted"
        case .refused: "refused"
        case .extended: "extended"
        case .notExtended: "not extended"
        case .validityReduced: "shortened"
        case .lost: "lost"
        case .foundGone: "found gone"
        case .minimumHoldNotKept: "minimum hold not kept"
        case .released: "released"
        case .adminAnswered: "answered an admin request"
        case .leadership: "leadership"
        case .stepsDown: "steps down"
        case .detached: "detached"
        }
    }
}
