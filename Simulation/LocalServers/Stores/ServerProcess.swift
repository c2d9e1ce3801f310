internal import RedlockHost
internal import RedlockPlatform

/// The process of a SQL or etcd server, on a free loopback port, with its data in a temporary folder. The server runs
/// as an unprivileged user, and is killed when this process exits.
package final class ServerProcess: Sendable {
    package struct Failure: Error, CustomStringConvertible {
        package let description: String

        package init(description: String) {
            self.description = description
        }
    }

    /// Words before a command that make it run as another user if this process is root's, which the servers refuse.
    ///
    /// The command starts in `/`, because that user may have no access to the working directory, as in /root. `psql`
    /// would then add a warning to its output.
    package static let launcher = launcher(group: "nogroup")
    /// How long a server may take to answer.
    private static let startLimit = Duration.seconds(90)

    package let port: UInt16
    package let folder: String
    private let reaper: Reaper
    private let process = Locked<ChildProcess?>(nil)
    private let wrapper = Locked<[String]>([])

    private static func launcher(group: String) -> [String] {
        let user = getuid() == 0 ? ["setpriv", "--reuid=nobody", "--regid=\(group)", "--clear-groups"] : []
        return ["env", "--chdir=/"] + user
    }

    package init() throws {
        port = try FreePorts.next()
        guard let folder = Files.makeTemporaryFolder("redlock-store") else {
            throw Failure(description: "cannot create a temporary folder")
        }
        self.folder = folder
        reaper = try Reaper(folder: folder)
        try Self.handOver(folder)
    }

    deinit {
        end(by: SIGKILL)
        reaper.dismiss()
    }

    /// Gives a folder and its files to the user of the servers.
    package static func handOver(_ folder: String) throws {
        if getuid() == 0 { try run(["chown", "-R", "nobody:nogroup", folder], as: []) }
    }

    /// Runs a program to its end. Returns what it printed.
    @discardableResult
    package static func run(_ words: [String], as launcher: [String] = launcher) throws -> String {
        let outcome = try ChildProcess.run(launcher + words)
        guard outcome.status == .exited(0) else {
            throw Failure(description: "\(words[0]): \(outcome.status) \(outcome.text)")
        }
        return outcome.text
    }

    /// Puts these words before the command of the server from its next start on.
    package func wrap(in words: [String]) { wrapper.withLock { $0 = words } }

    /// Starts the server, and waits until it answers. Blocks.
    package func start(_ command: [String], answers: () -> Bool) throws {
        let log = unsafe open("\(folder)/log", O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o666)
        defer { close(log) }
        let launcher = PrivateNetwork.isEntered ? Self.launcher(group: "\(port)") : Self.launcher
        let deadline = ContinuousClock.now + Self.startLimit
        while ContinuousClock.now < deadline {
            // After a crash, a server may refuse to start until all processes of the last one are gone.
            let isRunning = process.withLock { $0?.poll() == nil && $0 != nil }
            if isRunning {
                // Asking starts a client program, which would take the processor from the server.
                if (try? BlockingClient(port: port)) != nil, answers() { return }
            } else {
                let child = try ChildProcess(
                    launcher + wrapper.withLock { $0 } + command, output: log, errors: log, family: .ownGroup)
                reaper.started(child)
                let last = process.withLock { process in
                    defer { process = child }
                    return process
                }
                if let last { reaper.forget(last) }
            }
            usleep(10_000)
        }
        throw Failure(description: "\(command[0]) does not answer: \(Files.text(of: "\(folder)/log") ?? "no log")")
    }

    package var hasEnded: Bool {
        switch process.withLock({ $0?.poll() }) {
        case nil, .stopped: false
        case .exited, .signalled, .unknown: true
        }
    }

    /// Sends a signal to the server and all its children.
    package func signalAll(_ number: Int32) {
        process.withLock { child in
            guard let child else { return }
            for id in Self.children(of: child.id) { kill(id, number) }
            child.signal(number)
        }
    }

    private static func children(of id: pid_t) -> [pid_t] {
        (Files.text(of: "/proc/\(id)/task/\(id)/children") ?? "").split(separator: " ").compactMap { pid_t($0) }
    }

    /// Stops the server and all its children by SIGSTOP. Until the signal has reached each of their threads, they may
    /// answer, so this waits for that, for at most a second.
    package func pause() {
        signalAll(SIGSTOP)
        guard let server = process.withLock({ $0?.id }) else { return }
        let threads = ([server] + Self.children(of: server)).flatMap { id in
            (Files.names(in: "/proc/\(id)/task") ?? []).map { "/proc/\(id)/task/\($0)/stat" }
        }
        // The state follows the name, which may contain spaces and parentheses. A thread without a state has ended.
        func isStopped(_ thread: String) -> Bool {
            Files.text(of: thread)?.split(separator: ")").last?.hasPrefix(" T") ?? true
        }
        var triesLeft = 1_000
        while triesLeft > 0, !threads.allSatisfy(isStopped) {
            triesLeft -= 1
            usleep(1_000)
        }
    }

    /// Ends the server and all its children.
    package func end(by signal: Int32) {
        signalAll(signal)
        guard let child = process.withLock({ $0.take() }) else { return }
        child.wait()
        reaper.forget(child)
    }
}
