import RedlockAdmin
import RedlockCommandSupport
import RedlockIO

/// `redlock init`: prepares the nodes, and waits until they grant locks.
enum InitCommand {
    static let subcommand = Subcommand(
        "init", summary: "prepares the nodes, and waits until they grant locks",
        options: [
            Option("never-used", help: "skip the quarantine of new nodes; never use this in a start script"),
            Option("dry-run", help: "change nothing; print the SQL for a new table"),
        ] + NodeOptions.options + [ClientOptions.quarantine].under(NodeOptions.heading),
        notes: """
            Safe at any time. If a node is new or may have lost locks, begins its quarantine
            for one key prefix, and waits for the end. On SQL servers, also creates the
            table, migrates an older one with all its rows, or repairs one that was emptied.
            --never-used is for servers on which no client has ever had a lock. After a loss
            of data, it lets a second client acquire a lock that is still held.
            exit: 0 a quorum and all tables are ready, 69 they are not, 64 wrong arguments
            example: redlock init --node redis://a --node redis://b --node redis://c
            """,
        run: { try await run($0) })

    @MainThread
    private static func run(_ arguments: Arguments) async throws -> Int32 {
        _ = try arguments.words(atMost: 0)
        let nodes = try NodeOptions.nodes(arguments)
        let configuration = try NodeOptions.configuration(arguments)
        guard !arguments.has("dry-run") else {
            for address in nodes.addresses { Console.say(plan(for: address)) }
            return 0
        }
        var initialization = Initialization(nodes.addresses, lists: nodes.lists, configuration: configuration)
        await initialization.run(neverUsed: arguments.has("never-used")) { Console.say($0) }
        for problem in initialization.problems { Console.complain("redlock: \(problem)") }
        guard initialization.isReady else { return ExitCode.unavailable }
        Console.say(
            "\(initialization.problems.isEmpty ? "the nodes are" : "a quorum of the nodes is") ready to grant locks")
        return 0
    }

    /// Returns the SQL that creates the node's table, or a comment if the node needs none.
    private static func plan(for address: NodeAddress) -> String {
        if let statements = Initialization.tableDefinition(for: address) {
            return
                "-- \(address.databaseDescription), \(address.store.name), if it has no table; init migrates an older one\n"
                + statements
        }
        return "-- \(address): \(address.store.name) needs no table"
    }
}
