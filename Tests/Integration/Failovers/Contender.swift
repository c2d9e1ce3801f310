import RedlockHost
import RedlockPlatform
import RedlockTestSupport

@testable import RedlockIntegrationSupport

/// A process with default settings that waits for a lock, and holds it until the test tells it to finish.
final class Contender: Sendable {
    enum Kind { case request, command }

    enum State: Equatable {
        case starting
        /// It has connected, by taking and releasing another lock.
        case connected
        /// It has found the lock held.
        case waiting
        case holding
        /// Its work was told to stop, but the process has not ended yet.
        case stopped
        case ended(ChildProcess.Status)
    }

    static let resource = "invoice"

    let role: String
    private let conversation: Conversation
    private let progress = Locked((state: State.starting, token: Int64?.none, messages: [String]()))

    /// Starts the process.
    ///
    /// - Parameter connectsFirst: Whether a request only connects, and asks for the lock after ``begin()``.
    init(
        _ role: String, _ kind: Kind = .request, isFenced: Bool, connectsFirst: Bool, url: String, launcher: [String]
    ) throws {
        let work = "trap 'echo stopped; exit' TERM; echo held $REDLOCK_FENCING_TOKEN; read line"
        let words =
            switch kind {
            case .request: [Programs.worker, "turn", isFenced ? "fenced" : "plain"] + (connectsFirst ? ["first"] : [])
            case .command:
                [Programs.redlock, "run"] + (isFenced ? ["--fencing"] : []) + [Self.resource, "--", "sh", "-c", work]
            }
        self.role = role
        conversation = try Conversation(launcher + ["REDLOCK_NODES=\(url)"] + words)
        Task { [conversation, progress] in
            while let line = await conversation.readLine() {
                progress.withLock { progress in
                    switch line.split(separator: " ").first {
                    case "connected": progress.state = .connected
                    case "waiting" where progress.state == .connected: progress.state = .waiting
                    case "held":
                        progress.state = .holding
                        progress.token = Int64(line.dropFirst("held ".count))
                    case "stopped": progress.state = .stopped
                    default: progress.messages.append(line)
                    }
                }
            }
            let status = await conversation.finish().status
            progress.withLock { $0.state = .ended(status) }
        }
    }

    deinit { if !hasEnded { conversation.process.signal(SIGKILL) } }

    var state: State { progress.withLock { $0.state } }
    var isHolding: Bool { state == .holding }
    var hasEnded: Bool { if case .ended = state { true } else { false } }
    var hasStopped: Bool { state == .stopped || hasEnded }
    var token: Int64? { progress.withLock { $0.token } }

    /// The state and the last messages, for the report of a failure.
    var report: String { progress.withLock { "\(role) is \($0.state) \($0.messages.suffix(3))" } }

    func waitUntilConnected() async throws { try await eventually("\(role) connects") { state == .connected } }

    /// Lets a request that has connected ask for the lock. Returns once it has been answered.
    func begin() async throws {
        conversation.write("begin")
        try await eventually("\(role) asks for the lock") { state != .connected }
    }

    func finish() { conversation.write("finish") }
}
