import RedlockAdmin
import RedlockCommandSupport
import RedlockIO

#if PostgreSQL || MySQL
import RedlockSQL
#endif

/// `redlock init`: prepares new nodes, so that they grant locks at once.
enum InitCommand {
    static let subcommand = Subcommand(
        "init", summary: "initializes new nodes so that they grant locks immediately",
        options: NodeOptions.options + [.init("dry-run", help: "change nothing; print the SQL for a new table")],
        notes: """
            Marks the nodes as new for one key prefix, so that they skip the quarantine,
            and waiting clients go on. Refuses if any node has been used or has evicted
            keys, or a client has noticed a loss of data. Never run this after data loss.
            On SQL servers, also creates the table, migrates an older one with all its
            rows, or safely repairs one that was emptied.
            exit: 0 done, 69 a node is in use or was not initialized, 64 wrong arguments
            example: redlock init --node redis://a --node redis://b --node redis://c
            """,
        run: { try await run($0) })

    private static func run(_ arguments: Arguments) async throws -> Int32 {
        _ = try arguments.words(atMost: 0)
        let addresses = try NodeOptions.addresses(arguments)
        let keySpaces = try NodeOptions.keySpaces(arguments)
        guard !arguments.has("dry-run") else {
            for address in addresses { Console.say(plan(for: address)) }
            return 0
        }
        let result = await Task.detached { Initialization(addresses, keySpaces: keySpaces) }.value
        for note in result.notes { Console.say(note) }
        for problem in result.problems { Console.complain("redlock: \(problem)") }
        return result.problems.isEmpty ? 0 : ExitCode.unavailable
    }

    /// Returns the SQL that creates the node's table, or a comment if the node needs none.
    private static func plan(for address: NodeAddress) -> String {
        #if PostgreSQL || MySQL
        if let statements = SQLTable.statements(for: address) {
            return
                "-- \(address.databaseDescription), \(address.store.name), if it has no table; init migrates an older one\n"
                + statements
        }
        #endif
        return "-- \(address): \(address.store.name) needs no table"
    }
}

extension NodeAddress {
    /// Runs `body`. If it throws, prints the error with this node's address and returns nil.
    func reportingFailure<Value>(_ body: () throws -> Value) -> Value? {
        do {
            return try body()
        } catch {
            Console.complain("redlock: \(self): \(error)")
            return nil
        }
    }
}
