import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

/// The programs that this package builds.
enum Programs {
    /// REDLOCK_TEST_PROGRAM names another build of it, such as the optimised one.
    static let redlock = environmentVariable("REDLOCK_TEST_PROGRAM") ?? "\(linkToBuildFolder)/redlock"
    static let bench = "\(buildFolder)/redlock-bench"

    /// Tests write the command into lines for shells, so its path must not have the spaces that a checkout may have.
    private static let linkToBuildFolder: String = {
        // The reaper removes the folder when this process ends.
        guard let folder = Files.makeTemporaryFolder("redlock-tests", in: "/tmp"), (try? Reaper(folder: folder)) != nil,
            unsafe chmod(folder, 0o755) == 0, unsafe symlink(buildFolder, "\(folder)/build") == 0
        else { fatalError("cannot make a link in /tmp: \(describeError(errno))") }
        return "\(folder)/build"
    }()

    /// Compiles a file of Tests/Shims into the build folder, and returns the path to preload.
    static func shim(_ name: String) async throws -> String {
        let path = "\(buildFolder)/\(name)-shim.so"
        // Tests in parallel may use an earlier copy.
        let copy = "\(path).\(UInt64.random(in: 0 ... .max))"
        let outcome = try await run([
            "clang", "-shared", "-fPIC", "-o", copy, TextFile.path(of: "Tests/Shims/\(name).c"),
        ])
        try #require(outcome.status == .exited(0), "\(outcome.lines)")
        _ = try await run(["mv", copy, path])
        return path
    }
    static let simulator = "\(buildFolder)/redlock-sim"
    static let demo = "\(buildFolder)/redlock-demo"
    static let worker = "\(buildFolder)/RedlockLockWorker"

    /// The output of a program, and how it ended.
    typealias Outcome = (lines: [String], status: ChildProcess.Status)

    /// Runs a program with empty standard input until it ends.
    static func run(_ words: [String]) async throws -> Outcome {
        try await Conversation(words).finish()
    }
}

/// A program that runs beside a test. The test writes lines to it and reads its output.
final class Conversation: Sendable {
    let process: ChildProcess
    private let input: Int32
    private let output: Int32
    private let unread = Locked<[UInt8]>([])
    private let hasEnded = Locked(false)

    init(_ arguments: [String]) throws {
        // Sockets, because they are closed on exec from the start: no other child keeps an end open.
        let (childInput, input) = try socketPair()
        let (childOutput, output) = try socketPair()
        defer {
            close(childInput)
            close(childOutput)
        }
        self.input = input
        self.output = output
        process = try ChildProcess(arguments, input: childInput, output: childOutput, errors: childOutput)
    }

    /// A test that failed may not have waited for its program.
    deinit {
        if !hasEnded.withLock({ $0 }) {
            process.signal(SIGKILL)
            process.wait()
        }
        close(input)
        close(output)
    }

    func write(_ line: String) {
        _ = unsafe [UInt8]((line + "\n").utf8).withUnsafeBytes {
            unsafe send(input, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL))
        }
    }

    /// The next line that the program prints; nil after its end. Waits on its own thread.
    func readLine() async -> String? {
        await onOwnThread { self.readLineBlocking() }
    }

    func ask(_ question: String) async -> String? {
        write(question)
        return await readLine()
    }

    /// Sends the question, if there is one, and expects this line next. A failure shows the line that came instead.
    func expect(
        _ line: String, to question: String? = nil, sourceLocation: SourceLocation = #_sourceLocation
    ) async {
        if let question { write(question) }
        let heard = await readLine()
        #expect(heard == line, sourceLocation: sourceLocation)
    }

    /// Closes the program's input, and returns the rest of its output and how it ended.
    func finish() async -> Programs.Outcome {
        shutdown(input, Int32(SHUT_WR))
        return await onOwnThread {
            var lines: [String] = []
            while let line = self.readLineBlocking() { lines.append(line) }
            let status = self.process.wait()
            self.hasEnded.withLock { $0 = true }
            return (lines, status)
        }
    }

    func readLineBlocking() -> String? {
        while true {
            let line: String? = unread.withLock { unread in
                guard let end = unread.firstIndex(of: 0x0a) else { return nil }
                defer { unread.removeFirst(end + 1) }
                return String(decoding: unread[..<end], as: UTF8.self)
            }
            if let line { return line }
            var chunk = [UInt8](repeating: 0, count: 4_096)
            let count = unsafe recv(output, &chunk, chunk.count, 0)
            guard count > 0 else { return nil }
            unread.withLock { $0 += chunk.prefix(count) }
        }
    }
}

/// Whether a process has ended. It may still wait for its parent to collect its status: some processes 1 never do that.
func hasEnded(_ process: pid_t) -> Bool {
    Files.text(of: "/proc/\(process)/stat")?.contains(") Z ") ?? true
}
