import RedlockAdmin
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
        "init", summary: "initializes new nodes so that they grant locks immediately",
        options: NodeOptions.options + [.init("dry-run", help: "change nothing; print the SQL")],
        notes: """
            Marks the nodes as new, so that they skip the quarantine, unless clients have
            already used any of them. Never run this after data loss. On SQL servers, also
            creates the table, or safely repairs a table that was emptied.
            exit: 0 done, 69 a node is in use or was not initialized, 64 wrong arguments
            example: redlock init --node redis://a --node redis://b --node redis://c
            """,
        run: { try await run($0) })

    private static func run(_ arguments: Arguments) async throws -> Int32 {
        _ = try arguments.words(atMost: 0)
        let addresses = try NodeOptions.addresses(arguments)
        let keySpaces = try NodeOptions.keySpaces(arguments)
        let isDry = arguments.has("dry-run")
        let isComplete = await Task.detached {
            let hasTables = addresses.count { makeTable(at: $0, isDry: isDry) } == addresses.count
            return hasTables && (isDry || declareEmpty(addresses, keySpaces: keySpaces))
        }.value
        return isComplete ? 0 : ExitCode.unavailable
    }

    /// Creates the lock table on a SQL node, or prints the SQL in a dry run. Returns false if the table could not be
    /// created. Other nodes need no table.
    private static func makeTable(at address: NodeAddress, isDry: Bool) -> Bool {
        #if PostgreSQL || MySQL
        if let statements = SQLTable.statements(for: address) {
            guard !isDry else {
                Console.say("-- \(address.databaseDescription), \(address.store.name)\n\(statements)")
                return true
            }
            guard let outcome = address.reportingFailure({ try SQLTable.make(at: address) }) else { return false }
            let state =
                switch outcome {
                case .made: "was created"
                case .found: "already exists"
                case .repaired:
                    "had been emptied and was repaired; new locks wait until the quarantine ends, and records of finished runs are lost"
                }
            Console.say("\(address): the table redlock \(state)")
            return true
        }
        #endif
        if isDry { Console.say("-- \(address): \(address.store.name) needs no table") }
        return true
    }

    /// Stores a "declared empty" marker on each node, so that the node grants locks at once. Without this marker,
    /// clients quarantine an empty node, because it may have lost its data.
    ///
    /// This is safe only if all nodes are new. If one node has been used, the others may be empty because they have
    /// lost their locks. So nothing is written if any node is unreachable or already has a marker.
    private static func declareEmpty(_ addresses: [NodeAddress], keySpaces: [KeySpace]) -> Bool {
        let nodes = addresses.compactMap { address in
            address.reportingFailure {
                (address: address, editors: try MarkerEditor.all(of: address, keySpaces: keySpaces, for: .locks))
            }
        }
        let isComplete = nodes.count == addresses.count
        // `init` marks each node as "declared empty". A SQL node counts as initialized with any other data-loss marker
        // too, because a database migration may rerun `init` on a node that is in use.
        let arePrepared = nodes.allSatisfy { address, editors in
            editors.allSatisfy {
                address.hasTable ? $0.serverInfo.marker != nil : $0.serverInfo.ownMarker?.cause == .declaredEmpty
            }
        }
        if isComplete, arePrepared {
            Console.say("nodes are already initialized")
            return true
        }
        let used = nodes.filter { $0.editors.contains { $0.serverInfo.marker != nil } }
        for node in used {
            Console.complain("redlock: \(node.address): node is in use; any quarantine will end automatically")
        }
        guard isComplete, used.isEmpty else {
            Console.complain("redlock: no node was declared empty")
            return false
        }
        return nodes.allSatisfy { address, editors in
            guard address.reportingFailure({ try editors.forEach { try $0.declareEmpty() } }) != nil else {
                return false
            }
            Console.say("\(address): declared empty; ready to grant locks")
            return true
        }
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

    fileprivate var hasTable: Bool { store == .postgreSQL || store == .mariaDB }
}
