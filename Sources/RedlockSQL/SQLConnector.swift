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
struct SQLConnector<Handle> {
    typealias Outcome = Result<Handle, DialFailure>

    /// A dial to a server that hangs lasts for ``SQLTable/timeoutSeconds``. Later dials must not wait for it: the address may have moved.
    private static var threads: Int { 8 }

    private let dials: BlockingWork<Outcome>
    private let connect: @Sendable (NodeAddress) throws(DialFailure) -> Handle

    init(loop: EventLoop, connect: @escaping @Sendable (NodeAddress) throws(DialFailure) -> Handle) {
        dials = BlockingWork(loop: loop, threads: Self.threads)
        self.connect = connect
    }

    /// Answers in a later iteration of the event loop. A new call replaces an earlier one that was not answered.
    func dial(_ address: NodeAddress, _ answer: @escaping (Outcome) -> Void) {
        dials.run(
            { [connect] in Outcome { () throws(DialFailure) in try connect(address) } },
            or: { .failure(DialFailure($0)) },
            answer: answer)
    }

    /// Drops the connection that is being made.
    func cancel() { dials.cancel() }
}
