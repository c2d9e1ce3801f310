/// The nodes that reject this client's settings: its user, its password, its database or its certificates.
///
/// Waiting does not cure a wrong URL. But a denial also occurs while an operator changes a user, and that must not end every leader.
/// The rule: *a denial is final at once if the node has never accepted this client, and otherwise when it has lasted for
/// ``Limits/denialGrace``.*
struct Denials: Sendable {
    private var accepted = NodeSet()
    private var denying = NodeSet()
    private var finalAt: [Instant]

    init(nodes: Int) { finalAt = Array(repeating: .distantPast, count: nodes) }

    func final(at now: Instant) -> NodeSet { denying.filter { finalAt[$0] <= now } }

    mutating func recordAcceptance(by node: Int) {
        accepted.insert(node)
        denying.remove(node)
    }

    mutating func recordDenial(by node: Int, at now: Instant) {
        if accepted.contains(node), !denying.contains(node) { finalAt[node] = now + Limits.denialGrace }
        denying.insert(node)
    }

    /// Notes that the node has failed for another reason.
    mutating func forget(_ node: Int) { denying.remove(node) }
}

extension Limits {
    static let denialGrace = Nanoseconds.seconds(30)
}
