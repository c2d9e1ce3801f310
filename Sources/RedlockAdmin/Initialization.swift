internal import RedlockCore
package import RedlockIO
package import RedlockRedis

#if PostgreSQL || MySQL
internal import RedlockSQL
#endif

/// Prepares new nodes, so that they grant locks at once. Blocks.
///
/// Clients quarantine an empty node, because it may have lost its data. Only an operator knows that it is new. The
/// rule: *declare the nodes empty only if all of them answer and look new.* If one node has been used, the others may
/// be empty because they have lost their locks.
package struct Initialization: Sendable {
    /// What was done, one line for each step.
    package private(set) var notes: [String] = []
    /// Why the nodes are not ready; empty if they are.
    package private(set) var problems: [String] = []

    /// Whether a table was migrated. The nodes are then in use, and must not be declared empty.
    private var hasMigrated = false

    package init(_ addresses: [NodeAddress], keySpaces: [KeySpace]) {
        for address in addresses { makeTable(at: address) }
        if problems.isEmpty, !hasMigrated { declareEmpty(addresses, keySpaces: keySpaces) }
    }

    /// Creates or migrates the lock table on a SQL node. Other nodes need no table.
    private mutating func makeTable(at address: NodeAddress) {
        #if PostgreSQL || MySQL
        guard address.hasTable, let outcome = attempt(on: address, { try SQLTable.make(at: address) }) else { return }
        hasMigrated = hasMigrated || outcome == .migrated
        let state =
            switch outcome {
            case .made: "was created"
            case .found: "already exists"
            case .migrated: "was migrated to the current format, with all its rows"
            case .repaired:
                "had been emptied and was repaired; new locks wait until the quarantine ends, and records of finished runs are lost"
            }
        notes.append("\(address): the table redlock \(state)")
        #endif
    }

    private mutating func declareEmpty(_ addresses: [NodeAddress], keySpaces: [KeySpace]) {
        let nodes = addresses.compactMap { address in
            attempt(on: address) {
                (address: address, editors: try MarkerEditor.all(of: address, keySpaces: keySpaces, for: .locks))
            }
        }
        let used = nodes.filter { !$0.editors.allSatisfy(\.serverInfo.looksNew) }
        if problems.isEmpty, used.isEmpty {
            for (address, editors) in nodes {
                guard attempt(on: address, { try editors.forEach { try $0.declareEmpty() } }) != nil else { return }
                notes.append("\(address): declared empty; ready to grant locks")
            }
            return
        }
        // A SQL node counts as initialized with any data-loss marker, because a database migration may rerun `init` on
        // a node that is in use.
        let arePrepared = nodes.allSatisfy { address, editors in
            editors.allSatisfy {
                address.hasTable ? $0.serverInfo.marker != nil : $0.serverInfo.ownMarker?.cause == .declaredEmpty
            }
        }
        if problems.isEmpty, arePrepared { return notes.append("nodes are already initialized for this key prefix") }
        problems += used.map { "\($0.address): node has been used, or has evicted keys; any quarantine ends by itself" }
        problems.append("no node was declared empty")
    }

    /// Runs `step`. If it throws, records the error with the node's address and returns nil.
    private mutating func attempt<Value>(on address: NodeAddress, _ step: () throws -> Value) -> Value? {
        do {
            return try step()
        } catch {
            problems.append("\(address): \(error)")
            return nil
        }
    }
}

extension NodeAddress {
    fileprivate var hasTable: Bool { store == .postgreSQL || store == .mariaDB }
}
