import RedlockCommandSupport
import RedlockCore
import RedlockIO
import RedlockRedis

#if PostgreSQL || MySQL
import RedlockSQL
#endif

/// `redlock init`: prepares new nodes, so that they grant locks at once.
enum InitCommand {
    static let subcommand = Subcommand(
        "init", summary: "prepares new nodes, so that they grant at once",
        options: RecordEditor.options + [.init("dry-run", "change nothing; print the SQL")],
        notes: """
            It declares Redis nodes empty, unless clients have used any of the nodes. Never
            run it after a restart. On SQL servers it creates the table.
            exit: 0 done, 69 a node is in use or was not prepared, 64 wrong arguments
            example: redlock init --node redis://a --node redis://b --node redis://c
            """,
        run: { try await run($0) })

    private static func run(_ arguments: Arguments) async throws -> Int32 {
        _ = try arguments.words(atMost: 0)
        let (addresses, keySpaces) = (try RecordEditor.addresses(arguments), try NodeOptions.keySpaces(arguments))
        let isDry = arguments.has("dry-run")
        let isComplete = await Task.detached {
            let hasTables = addresses.count { makeTable(at: $0, isDry: isDry) } == addresses.count
            return hasTables && (isDry || declareEmpty(addresses, keySpaces))
        }.value
        return isComplete ? 0 : ExitCode.unavailable
    }

    /// Returns false if the node needs a table, and has none.
    private static func makeTable(at address: NodeAddress, isDry: Bool) -> Bool {
        #if PostgreSQL || MySQL
        if let statements = SQLTable.statements(for: address) {
            guard !isDry else {
                Console.say("-- \(address.databaseDescription), \(address.store.name)\n\(statements)")
                return true
            }
            let outcome = address.reportingFailure {
                let outcome = try SQLTable.make(at: address)
                // A replica that has the table without a record would take it for a new one after its promotion.
                let node = try RecordEditor(address, keys: KeySpace(), for: .locks)
                if node.facts.record == nil { try node.declareEmpty() }
                return outcome
            }
            guard let outcome else { return false }
            Console.say("\(address): the table redlock \(outcome == .made ? "was created" : "is there already")")
            return true
        }
        #endif
        if isDry || address.store != .redis {
            Console.say("\(isDry ? "-- " : "")\(address): \(address.store.name) needs no table")
        }
        return true
    }

    /// Gives each Redis node a record without a quarantine. An empty node beside a used one has lost its
    /// locks, so every node must answer, and none may be in use.
    private static func declareEmpty(_ addresses: [NodeAddress], _ keySpaces: [KeySpace]) -> Bool {
        guard addresses.contains(where: { $0.store == .redis }) else { return true }
        let nodes = addresses.compactMap { address in
            address.reportingFailure {
                let editors = try RecordEditor.all(of: address, keySpaces, for: .locks)
                guard editors.allSatisfy({ $0.facts.record == nil || $0.record?.maximumTTL == .zero }) else {
                    throw RecordEditor.Failure(description: "it is in use; a quarantine ends by itself")
                }
                return (address: address, editors: editors)
            }
        }
        guard nodes.count == addresses.count else {
            Console.complain("redlock: no node was declared empty")
            return false
        }
        return nodes.filter { $0.address.store == .redis }.allSatisfy { address, editors in
            guard address.reportingFailure({ try editors.forEach { try $0.declareEmpty() } }) != nil else {
                return false
            }
            Console.say("\(address): declared empty; it grants at once")
            return true
        }
    }
}
