package import NodeLinks
package import RedlockCore

/// The table that holds the locks of a SQL node. A person makes it once, by `redlock init` or by hand.
package enum SQLTable {
    package enum Outcome: Hashable, Sendable {
        case made
        /// It was there, and is of this version.
        case found
    }

    /// Why the table could not be made.
    package struct Failure: Error, Hashable, Sendable, CustomStringConvertible {
        package var description: String

        package init(_ description: String) { self.description = description }
    }

    /// The statements that make the table; nil for a store that needs none.
    package static func statements(for store: Store) -> String? {
        #if MySQL
        if store == .mariaDB { return MySQLStatements.table }
        #endif
        return store == .postgreSQL ? PostgreSQLStatements.table : nil
    }

    /// Makes the table unless it is there, and claims it for this server. Blocks for as long as the server takes, or ``patience``
    /// to connect.
    package static func make(at address: NodeAddress) throws(Failure) -> Outcome {
        let outcome = try create(at: address)
        try claim(at: address, as: outcome == .made ? .maker : .administrator)
        return outcome
    }

    /// Greets the server, which writes the claim. Throws if the server would give a client no locks.
    package static func claim(at address: NodeAddress, as claimant: Claimant) throws(Failure) {
        let link: BlockingLink
        do throws(EventLoop.SystemError) {
            link = try BlockingLink { SQLLinks(to: [address], loop: $0, claimant: claimant) }
        } catch {
            throw Failure(error.description)
        }
        defer { link.end() }
        switch link.next(until: BootClock.nanoseconds + Int64(patience) * 1_000_000_000) {
        case .connected(.server(let facts)) where facts.isReplica: throw Failure("it is a replica; name the primary")
        case .connected: return
        case .closed(let reason, _): throw Failure(reason)
        default: throw Failure("it did not answer within \(patience) s")
        }
    }

    private static func create(at address: NodeAddress) throws(Failure) -> Outcome {
        #if PostgreSQL
        if address.store == .postgreSQL { return try PostgreSQLTable.make(at: address) }
        #endif
        #if MySQL
        if address.store == .mariaDB { return try MySQLTable.make(at: address) }
        #endif
        throw Failure("\(address.store.name) needs no table")
    }

    /// Raises the floor of the fencing numbers, and deletes the numbers up to it, in steps. Blocks.
    ///
    /// - Parameters:
    ///   - cutoff: In microseconds since 1970.
    ///   - age: The least distance between the cutoff and the server's own clock.
    ///   - prefix: Only numbers of locks whose keys begin so.
    ///   - isDry: Whether nothing is changed, and the numbers are only counted.
    ///   - count: Gets the numbers of each step.
    package static func forgetNumbers(
        upTo cutoff: Int64, age: Nanoseconds, at address: NodeAddress, prefix: [UInt8], isDry: Bool,
        count: (Int) -> Void
    ) throws(Failure) {
        #if PostgreSQL
        if address.store == .postgreSQL {
            return try PostgreSQLTable.forgetNumbers(upTo: cutoff, age: age, at: address, prefix, isDry, count)
        }
        #endif
        #if MySQL
        if address.store == .mariaDB {
            return try MySQLTable.forgetNumbers(upTo: cutoff, age: age, at: address, prefix, isDry, count)
        }
        #endif
        throw Failure("\(address.store.name) has no table")
    }

    /// In seconds.
    static let patience = 10
}
