internal import RedlockCore
internal import RedlockIO

/// Why a connection was not made, or ended.
struct DialFailure: Error, Hashable {
    let reason: String
    let kind: Outage

    init(_ reason: String, kind: Outage = .unreachable) {
        self.reason = reason
        self.kind = kind
    }
}

/// How long a host may take to accept the TCP connection, in milliseconds. It is shorter than a whole dial, so that a holder does not
/// wait for a dead host while the quarantine of its successor runs out.
let tcpConnectTimeout: Int32 = 2_000

/// Connects to one server on another thread: the client libraries block while they look up names and read files.
final class SQLConnector<Handle> {
    typealias Outcome = Result<Handle, DialFailure>

    /// A dial cannot be interrupted, so its thread may outlive it. More dials fail at once.
    private static var threads: Int { 8 }

    private let loop: EventLoop
    private var running = 0
    private let connect: @Sendable (NodeAddress) throws(DialFailure) -> Handle

    init(loop: EventLoop, connect: @escaping @Sendable (NodeAddress) throws(DialFailure) -> Handle) {
        self.loop = loop
        self.connect = connect
    }

    /// Answers on the event loop, even if the caller has given up. At the limit of threads, it answers before it returns.
    func dial(_ address: NodeAddress, _ answer: @escaping (Outcome) -> Void) {
        guard running < Self.threads else {
            return answer(.failure(DialFailure("\(running) earlier connection attempts are still pending")))
        }
        running += 1
        BlockingWork(loop: loop).run(
            { [connect] in Outcome { () throws(DialFailure) in try connect(address) } },
            or: { .failure(DialFailure($0)) },
            answer: { [self] in
                running -= 1
                answer($0)
            })
    }
}
