import Redlock
import RedlockPlatform
import RedlockServers

// Contenders in processes of their own: this program again, as `redlock-bench bench-contender`. A contender reads its
// task from standard input, including the nodes and passwords, and writes its results to standard output.

extension ContendedLock {
    /// The subcommand that starts a contender. It is not for users.
    static let contenderCommand = "bench-contender"

    func inProcesses() async throws -> Outcome {
        var children: [Coprocess] = []
        defer { for child in children { child.end() } }
        let orders = ([resource] + nodes).joined(separator: "\n") + "\n\n"
        for _ in 0..<contenders {
            let child = try Coprocess(["/proc/self/exe", Self.contenderCommand])
            children.append(child)
            try child.socket.write(orders)
        }
        let started = children
        return try await withTaskCancellationHandler {
            for child in started where await child.socket.line() != "ready" {
                throw BenchError("a contender did not start")
            }
            return try await measure { end in
                for child in started { try child.socket.write("\(end)\n") }
                var holdings: [Holding] = []
                var commands = 0
                for (contender, child) in started.enumerated() {
                    while let line = await child.socket.line(), line != "done" {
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
