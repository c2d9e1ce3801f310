internal import Redlock
internal import RedlockIO
internal import RedlockJSON
internal import RedlockPlatform
internal import RedlockServers
internal import RedlockText

/// Drives another lock library through an adapter program, which implements the protocol in docs/guides/adapters.md.
///
/// The program runs in the process group of the client that drives it, so a fault pauses or kills both processes. A
/// protocol violation aborts the whole run, because the result would prove nothing about the library.
final class Adapter: LockUnderTest {
    /// How many pings may stay unanswered. They are counted and not timed, so that the pause of a client is no hang.
    private static let missedPingLimit = 100
    private static let pingInterval = Duration.milliseconds(100)
    /// The longest line of a program, in bytes.
    private static let lineLimit = 65_536
    /// The years 2001 to 2128, in milliseconds. Any other number has the wrong unit or origin.
    private static let unixTimes: Range<Int64> = 1_000_000_000_000..<5_000_000_000_000

    private struct State {
        var requests: [Int64: AdapterLease] = [:]
        var lastID: Int64 = 0
        var pings = 0
        var pongs = 0
    }

    private let state = Locked(State())
    private let toProgram: Locked<Int32>
    private let output: Output
    private let onRenewal: @Sendable () -> Void

    /// The command line that starts the program in the background, and then becomes the command line that follows it.
    /// That process writes to the program on descriptor 3, and reads from it on descriptor 4.
    static func launcher(for command: String, nodes: [String], pipes: String) -> [String] {
        let script = """
            mkfifo "$1.in" "$1.out" || exit
            REDLOCK_NODES=$2 sh -c "$3" <"$1.in" >"$1.out" &
            exec 3>"$1.in" 4<"$1.out"
            shift 3
            exec "$@"
            """
        return ["sh", "-c", script, "adapter", pipes, nodes.joined(separator: ","), command]
    }

    init(output: Output, onRenewal: @escaping @Sendable () -> Void) {
        self.output = output
        self.onRenewal = onRenewal
        toProgram = Locked(3)
        _ = signal(SIGPIPE, SIG_IGN)
        // A write to a program that does not read must fail, and not block.
        _ = fcntl(3, F_SETFL, O_NONBLOCK)
        runOnThread { [self] in
            forEachLine(of: 4, atMost: Self.lineLimit, receive)
            fail("has exited, or closed its standard output")
        }
        Task { await ping() }
    }

    func lease(on key: String, ttl: Duration, wait: Duration, autoRenew: Bool) async throws -> any LeaseUnderTest {
        let (id, lease) = state.withLock { state in
            state.lastID += 1
            let lease = AdapterLease { [self, id = state.lastID] in send(["op": "release", "id": .number(id)])
            }
            state.requests[state.lastID] = lease
            return (state.lastID, lease)
        }
        send([
            "op": "acquire", "id": .number(id), "key": .string(key), "ttl_ms": .number(ttl.nanoseconds / 1_000_000),
            "wait_ms": .number(wait.nanoseconds / 1_000_000), "renew": .bool(autoRenew),
        ])
        try await lease.waitForGrant()
        return lease
    }

    /// Waits for one more pong, so that a program which has hung late in the run is noticed.
    func shutdown() async {
        let last = state.withLock { $0.pings }
        while state.withLock({ $0.pongs }) <= last { try? await Task.sleep(for: Self.pingInterval) }
    }

    private func ping() async {
        while state.withLock({ $0.pings - $0.pongs }) < Self.missedPingLimit {
            state.withLock { $0.pings += 1 }
            send(["op": "ping"])
            try? await Task.sleep(for: Self.pingInterval)
        }
        fail(
            "has not answered a ping for 10 s; flush its output after each line, and do not wait for a lock in the read loop"
        )
    }

    /// Writes the spaces that the guide shows, because an adapter in a shell may match the text.
    private func send(_ members: KeyValuePairs<String, JSON>) {
        let line = "{" + members.map { "\"\($0)\": \($1.text)" }.joined(separator: ", ") + "}\n"
        let isFull = toProgram.withLock { unsafe write($0, line, line.utf8.count) < 0 && errno == EAGAIN }
        if isFull { fail("does not read its standard input") }
    }

    private func receive(_ line: String) {
        func refuse(_ reason: String) -> Never { fail("printed '\(line.excerpt())': \(reason)") }
        guard let message = try? JSON(parsing: line), case .string(let name) = message["event"] else {
            refuse(
                #"each line must be a JSON object with an "event", and numbers must be integers; write logs to standard error"#
            )
        }
        // A misspelt "valid_until_ms" would mean a lease without end, and the library would be blamed for the overlaps.
        if case .object(let members) = message,
            let unknown = members.first(where: { !["event", "id", "valid_until_ms"].contains($0.key) })
        {
            refuse(
                "'\(unknown.key.excerpt())' is not a field; the fields are event, id and valid_until_ms, which is a Unix time"
            )
        }
        guard name != "pong" else {
            let isFirst = state.withLock { state in
                state.pongs += 1
                return state.pongs == 1
            }
            if isFirst { output.write(ClientReport(.ready, at: MachineClock.now())) }
            return
        }
        guard let event = AdapterLease.Event(rawValue: name) else {
            refuse("the event must be pong, granted, busy, failed, renewed or lost")
        }
        guard case .number(let id) = message["id"], let lease = state.withLock({ $0.requests[id] }) else {
            refuse(#""id" must be the ID of an acquire request"#)
        }
        // Read before the wall clock, so that a pause in between can only shorten the lease.
        let now = ContinuousClock.now
        var validity: Duration?
        if let field = message["valid_until_ms"] {
            guard case .number(let end) = field, Self.unixTimes.contains(end) else {
                refuse(#""valid_until_ms" must be a Unix time in milliseconds"#)
            }
            validity = .milliseconds(end) - .microseconds(WallClock.microseconds)
        }
        guard lease.take(event, validUntil: now + (validity ?? AdapterLease.longestValidity)) else {
            refuse("answer each acquire once, with granted, busy or failed; only a grant can be renewed or lost")
        }
        guard event == .renewed else { return }
        onRenewal()
        if lease.remaining == .zero { output.write(ClientReport(.renewedTooLate, at: MachineClock.now())) }
    }

    private func fail(_ problem: String) -> Never {
        var report = ClientReport(.adapterFailed, at: MachineClock.now())
        report.text = problem
        output.write(report)
        _exit(1)
    }
}
