/// Runs the `redlock` command with longer timeouts, because a busy machine may delay the servers of a test.
///
/// A test's own options come later on the line, so they win. For a test of the defaults, run ``Programs/redlock``
/// itself.
enum CLI {
    /// The whole command line.
    ///
    /// - Parameters:
    ///   - arguments: The subcommand, and its arguments.
    ///   - nodes: URLs, each of which becomes a `--node`.
    static func words(_ arguments: [String], on nodes: [String] = []) -> [String] {
        guard let subcommand = arguments.first else { return [Programs.redlock] }
        let options = testOptions(of: subcommand) + nodes.flatMap { ["--node", $0] }
        return [Programs.redlock, subcommand] + options + arguments.dropFirst()
    }

    /// The same for a shell. No word is quoted.
    static func line(_ arguments: [String], on nodes: [String] = []) -> String {
        words(arguments, on: nodes).joined(separator: " ")
    }

    /// Runs the command until it ends.
    ///
    /// - Parameter environment: Variables as `NAME=value`.
    static func run(_ arguments: [String], on nodes: [String] = [], environment: [String] = []) async throws
        -> Programs.Outcome
    {
        try await Programs.run(["env"] + environment + words(arguments, on: nodes))
    }

    private static func testOptions(of subcommand: String) -> [String] {
        switch subcommand {
        case "run", "acquire", "extend", "release":
            ["--node-timeout", "10s", "--connect-timeout", "40s"]
        case "doctor": ["--node-timeout", "1m", "--time-limit", "30s"]
        case "status", "list", "break": ["--node-timeout", "30s"]
        default: []
        }
    }
}
