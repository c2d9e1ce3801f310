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
        options: NodeOptions.options + [.init("dry-run", help: "change nothing; print the SQL")],
        notes: """
            It declares Redis nodes empty, unless clients have used any of the nodes. Never
            run it after a restart. On SQL servers it creates the table.
            exit: 0 done, 69 a node is in use or was not prepared, 64 wrong arguments
            example: redlock init --node redis://a --node redis://b --node redis://c
            """,
        run: { try await run($0) })

    private static func run(_ arguments: Arguments) async throws -> Int32 {
        _ = try arguments.words(atMost: 0)
        let addresses = try NodeOptions.addresses(arguments)
        let keySpaces = try NodeOptions.keySpaces(arguments)
        let isDry = arguments.has("dry-run")
        let isComplete = await Task.detached {
            var declared: [NodeAddress] = []
            let hasTables = addresses.count { makeTable(at: $0, isDry: isDry, declared: &declared) } == addresses.count
            return hasTables
                && (isDry || declareEmpty(addresses.filter { !declared.contains($0) }, keySpaces: keySpaces))
        }.value
        return isComplete ? 0 : ExitCode.unavailable
    }

    /// Returns false if the node needs a table, and has none.
    ///
    /// - Parameter declared: Gets the address if its table is new.
    private static func makeTable(at address: NodeAddress, isDry: Bool, declared: inout [NodeAddress]) -> Bool {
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
                if node.facts.record == nil {
                    try node.declareEmpty()
                    declared.append(address)
                }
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

    /// Gives each Redis node a record without a quarantine. A node without a record beside one that has a record may have lost
    /// its locks, so every node must answer, and none may have one.
    private static func declareEmpty(_ addresses: [NodeAddress], keySpaces: [KeySpace]) -> Bool {
        guard addresses.contains(where: { $0.store == .redis }) else { return true }
        let nodes = addresses.compactMap { address in
            address.reportingFailure {
                (address: address, editors: try RecordEditor.all(of: address, keySpaces: keySpaces, for: .locks))
            }
        }
        let isComplete = nodes.count == addresses.count
        let redisEditors = nodes.filter { $0.address.store == .redis }.flatMap(\.editors)
        if isComplete, redisEditors.allSatisfy({ $0.facts.ownRecord?.cause == .declaredEmpty }) {
            Console.say("the nodes are prepared already")
            return true
        }
        let used = nodes.filter { $0.editors.contains { $0.facts.record != nil } }
        for node in used { Console.complain("redlock: \(node.address): it is in use; a quarantine ends by itself") }
        guard isComplete, used.isEmpty else {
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
