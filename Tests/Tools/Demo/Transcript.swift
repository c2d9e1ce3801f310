import Redlock
import RedlockCommandSupport
import RedlockPlatform
import RedlockServers

/// The output of the demo, line by line: the time, the contender, the event, and the vote of each node.
final class Transcript: Sendable {
    private struct State {
        var inside: [String] = []
        var lastRetry: [String: String] = [:]
    }

    private let start = ContinuousClock.now
    private let nodes: Int
    private let entries = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
    private let state = Locked(State())

    init(nodes: Int) {
        self.nodes = nodes
    }

    func introduce(_ cluster: LocalCluster, resource: Resource, ttl: Duration) {
        print(
            """
            A lock over \(nodes) independent redis-servers: held when \(nodes / 2 + 1) of \(nodes) grant it.
            Resource '\(resource)', ttl \(Self.text(ttl)), renewed every second. Quarantine \(Self.text(Demo.quarantine)); the default is 36 s.
            Nodes 1 to \(nodes): \(cluster.nodes.map { "127.0.0.1:\($0.port)" }.joined(separator: ", "))

            Each node's vote, 1 to \(nodes):  + granted   - refused   q in quarantine   x unreachable   . pending
            """)
    }

    func end() {
        print("\nReleased the lock, stopped the servers and removed the temporary folder.")
    }

    func announce(_ text: String) {
        print("\n" + Console.styled(text, style: .strong))
        fflush(nil)
    }

    func say(_ text: String) { line("", votes: String(repeating: " ", count: nodes), text: text) }

    /// Notes that a contender has the lock. The demo fails if two contenders have it at once.
    func enter(_ name: String) {
        let others = state.withLock { state in
            defer { state.inside.append(name) }
            return state.inside
        }
        precondition(others.isEmpty, "\(name) and \(others) hold the lock at the same time")
        entries.continuation.yield()
    }

    func waitForHolder() async {
        for await _ in entries.stream { return }
    }

    func leave(_ name: String) {
        state.withLock { $0.inside.removeAll { $0 == name } }
    }

    func show(_ event: Redlock.Event, of name: String) {
        let reason = event.reason ?? ""
        let left = event.expiresIn.map { Self.text($0) } ?? ""
        switch event.kind {
        case .acquired: line(name, votes: votes(event), text: "ACQUIRED, valid for \(left)")
        case .renewed: line(name, votes: votes(event), text: "renewed, valid for \(left)")
        case .renewalFailed:
            if isNew(event, of: name) {
                line(name, votes: votes(event), text: "renewal failed; retrying. Valid for \(left)")
            }
        case .lost: line(name, votes: votes(event), text: "LOST, \(left) before the lease expires: \(reason)")
        case .released: line(name, votes: String(repeating: " ", count: nodes), text: "released")
        case .refused: line(name, votes: votes(event), text: "REFUSED: \(reason)")
        case .retry:
            if isNew(event, of: name) { line(name, votes: votes(event), text: "retrying: \(reason)") }
        default: break
        }
        if event.kind == .acquired || event.kind == .refused {
            state.withLock { _ = $0.lastRetry.removeValue(forKey: name) }
        }
    }

    /// Whether the event differs from the last retry, so that a long wait takes one line.
    private func isNew(_ event: Redlock.Event, of name: String) -> Bool {
        let reason = event.reason ?? ""
        return state.withLock { $0.lastRetry.updateValue(reason, forKey: name) != reason }
    }

    static func text(_ duration: Duration) -> String {
        "\(Int((duration / .milliseconds(1)).rounded())) ms"
    }

    private func votes(_ event: Redlock.Event) -> String {
        guard !event.votes.isEmpty else { return String(repeating: " ", count: nodes) }
        return event.votes.map { vote in
            switch vote.kind {
            case .granted: "+"
            case .heldByAnother, .missing: "-"
            case .pending, .notAsked: "."
            case .quarantined: "q"
            default: "x"
            }
        }.joined()
    }

    private func line(_ name: String, votes: String, text: String) {
        let milliseconds = Int((start.duration(to: .now) / .milliseconds(1)).rounded())
        let seconds = "\(milliseconds / 1_000).\(String(1_000 + milliseconds % 1_000).dropFirst())"
        let columns = String(repeating: " ", count: max(0, 7 - seconds.count)) + seconds + " s"
        let who = name + String(repeating: " ", count: max(0, 5 - name.count))
        print("\(columns)  \(who) \(votes)  \(text)")
        fflush(nil)
    }
}
