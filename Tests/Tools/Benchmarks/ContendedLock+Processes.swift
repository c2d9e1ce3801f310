import Dispatch
import Redlock
import RedlockHost
import RedlockPlatform
import RedlockServers

// Contenders in processes of their own: this program again, as `redlock-bench bench-contender`. A contender reads its
// task from standard input, including the nodes and passwords, and writes its results to standard output.

extension ContendedLock {
    /// The subcommand that starts a contender. It is not for users.
    static let contenderCommand = "bench-contender"

    func inProcesses() async throws -> Outcome {
        var children: [Child] = []
        defer { for child in children { child.end() } }
        let orders = ([resource] + nodes).joined(separator: "\n") + "\n\n"
        for _ in 0..<contenders {
            let child = try Child()
            children.append(child)
            try child.write(orders)
        }
        let started = children
        return try await withTaskCancellationHandler {
            for child in started where try await child.line() != "ready" {
                throw BenchError("a contender did not start")
            }
            return try await measure { end in
                for child in started { try child.write("\(end)\n") }
                var holdings: [Holding] = []
                var commands = 0
                for (contender, child) in started.enumerated() {
                    while let line = try await child.line(), line != "done" {
                        let numbers = line.split(separator: " ").compactMap { Int64($0) }
                        if line.hasPrefix("commands "), let count = numbers.first {
                            commands += Int(count)
                            continue
                        }
                        guard numbers.count == 3 else { throw BenchError("a contender failed: \(line)") }
                        holdings.append(
                            Holding(contender: contender, asked: numbers[0], granted: numbers[1], released: numbers[2]))
                    }
                }
                return (holdings, commands)
            }
        } onCancel: {
            for child in started { child.interrupt() }
        }
    }

    /// Runs a contender: the action of `redlock-bench bench-contender`.
    static func contenderMain() async -> Int32 {
        do {
            guard let resource = StandardInput.line() else { return 1 }
            var nodes: [String] = []
            while let node = StandardInput.line(), !node.isEmpty { nodes.append(node) }
            let redlock = try Redlock(nodes: nodes)
            let warmUp = Resource("\(resource):\(getpid())")
            await (try redlock.acquire(warmUp, ttl: ttl, waitingUpTo: LibraryLoad.wait, autoRenew: false)).release()
            put("ready")
            guard let end = StandardInput.line().flatMap({ Int64($0) }) else { return 1 }
            let contention = ContendedLock(nodes: nodes, resource: resource, contenders: 1, time: .zero)
            let before = await redlock.commandsSent
            let holdings = try await contention.contend(redlock, as: 0, until: end)
            put("commands \(await redlock.commandsSent - before)")
            await redlock.shutdown()
            for holding in holdings { put("\(holding.asked) \(holding.granted) \(holding.released)") }
            put("done")
            return 0
        } catch {
            put("\(error)".split(whereSeparator: \.isNewline).joined(separator: " "))
            return 1
        }
    }

    private static func put(_ line: String) {
        // Write without a buffer, because the other process waits for the line.
        _ = unsafe [UInt8]((line + "\n").utf8).withUnsafeBytes {
            unsafe RedlockPlatform.write(STDOUT_FILENO, $0.baseAddress, $0.count)
        }
    }
}

/// The process of a contender, and the connection to it.
private final class Child: Sendable {
    private let process: ChildProcess
    private let socket: Int32
    private let queue = DispatchQueue(label: "redlock-bench.contender")

    init() throws {
        let (childEnd, ownEnd) = try socketPair()
        defer { close(childEnd) }
        process = try ChildProcess(
            ["/proc/self/exe", ContendedLock.contenderCommand], input: childEnd, output: childEnd, errors: STDERR_FILENO
        )
        socket = ownEnd
    }

    func write(_ text: String) throws(BenchError) {
        let count = unsafe [UInt8](text.utf8).withUnsafeBytes {
            unsafe send(socket, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL))
        }
        guard count == text.utf8.count else { throw BenchError("a contender's process ended at once") }
    }

    /// The next line; nil at the end.
    func line() async throws(BenchError) -> String? {
        await withCheckedContinuation { continuation in
            queue.async { [socket] in
                var bytes: [UInt8] = []
                var byte: UInt8 = 0
                while unsafe recv(socket, &byte, 1, 0) == 1 {
                    guard byte != 0x0a else {
                        return continuation.resume(returning: String(decoding: bytes, as: UTF8.self))
                    }
                    bytes.append(byte)
                }
                continuation.resume(returning: nil)
            }
        }
    }

    /// Ends the reading by killing the process, and thereby ends the wait.
    func interrupt() {
        process.signal(SIGKILL)
    }

    func end() {
        process.signal(SIGKILL)
        process.wait()
        close(socket)
    }
}
