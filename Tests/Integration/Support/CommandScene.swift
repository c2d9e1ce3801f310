import RedlockHost
import RedlockServers
import Testing

extension LocalCluster {
    /// A descriptor that the test runner has leaked would prevent retries.
    private static let closingInheritedDescriptors =
        #"for n in /dev/fd/*; do n=${n##*/}; ((n < 3)) || exec {n}>&-; done; "#

    /// Starts a line of bash with these nodes in REDLOCK_NODES. `$R` is the command. `$RUN` and `$ACQUIRE` have the
    /// longer timeouts of ``CLI``, and so has `$LOOK` for subcommands that acquire no lock.
    func start(_ script: String) throws -> Conversation {
        try Conversation([
            "env", "--default-signal", "REDLOCK_NODES=\(urls.joined(separator: ","))", "R=\(Programs.redlock)",
            "RUN=\(CLI.line(["run"]))", "ACQUIRE=\(CLI.line(["acquire"]))",
            "LOOK=--node-timeout 10s",
            "bash", "-c", Self.closingInheritedDescriptors + script,
        ])
    }

    /// Runs such a line, and expects its exit code and parts of its output.
    @discardableResult
    func expect(
        _ script: String, exits code: Int32 = 0, saying parts: String...,
        sourceLocation: SourceLocation = #_sourceLocation
    ) async throws -> [String] {
        try await start(script).expect(exit: code, parts, sourceLocation: sourceLocation)
    }

    /// Replaces the key of a lock by that of another client.
    func takeAway(_ key: String) { onAll("SET", key, "taken", "PX", "300000") }

    /// Runs a command on each node, and waits until it is done: a script that plants many keys takes seconds on a busy
    /// machine.
    func onAll(_ words: String..., sourceLocation: SourceLocation = #_sourceLocation) {
        for node in nodes {
            switch try? BlockingClient(port: node.port, waitingSeconds: 120).command(words) {
            case nil: Issue.record("\(words[0]) got no answer", sourceLocation: sourceLocation)
            case .error(let text): Issue.record("\(words[0]): \(text)", sourceLocation: sourceLocation)
            default: break
            }
        }
    }
}

extension Conversation {
    /// Waits for the end, and expects the exit code and parts of the rest of the output.
    @discardableResult
    func expect(exit code: Int32, _ parts: [String] = [], sourceLocation: SourceLocation = #_sourceLocation) async
        -> [String]
    {
        await expect(end: .exited(code), parts, sourceLocation: sourceLocation)
    }

    @discardableResult
    func expect(end: ChildProcess.Status, _ parts: [String] = [], sourceLocation: SourceLocation = #_sourceLocation)
        async -> [String]
    {
        let (lines, status) = await finish()
        let text = lines.joined(separator: "\n")
        #expect(
            status == end && parts.allSatisfy { text.contains($0) }, "\(status): \(text.suffix(2_000))",
            sourceLocation: sourceLocation)
        return lines
    }

    /// Reads lines up to one that contains the text, and returns it.
    @discardableResult
    func skip(to text: String, sourceLocation: SourceLocation = #_sourceLocation) async -> String {
        var lines: [String] = []
        while let line = await readLine() {
            if line.contains(text) { return line }
            lines.append(line)
        }
        Issue.record("no line has '\(text)': \(lines)", sourceLocation: sourceLocation)
        return ""
    }
}
