internal import RedlockCore
package import RedlockIO

/// The table that holds the locks of a SQL node. A person makes it once, by `redlock init` or by hand.
package enum SQLTable {
    package enum Outcome: Hashable, Sendable {
        case made
        /// It was there, and is of this version.
        case found
        /// It had been emptied. Clients treat it as restored from a backup, because holders may still rely on the deleted rows.
        case repaired
    }

    /// Why the table could not be made or changed.
    package struct Failure: Error, Hashable, Sendable, CustomStringConvertible {
        package var description: String

        package init(_ description: String) { self.description = description }

        static let silence = Failure("the server did not answer within \(timeoutSeconds) s")
    }

    /// The statements that make the table; nil for a store that needs none.
    package static func statements(for address: NodeAddress) -> String? {
        #if MySQL
        if address.store == .mariaDB { return MySQLStatements.table }
        #endif
        return address.store == .postgreSQL ? PostgreSQLStatements(schema: address.schema).creation : nil
    }

    /// Makes the table unless it is there. Blocks for ``timeoutSeconds`` at most at each step.
    package static func make(at address: NodeAddress) throws(Failure) -> Outcome {
        let table = try open(address)
        let outcome = try table.make()
        do {
            try checkPrimary(at: address)
            return outcome
        } catch {
            guard error.description == SQLServer.versionRowMissing else { throw error }
            try table.restoreVersionRow()
            return .repaired
        }
    }

    /// Throws if the server would give a client no locks.
    static func checkPrimary(at address: NodeAddress) throws(Failure) {
        let transport: BlockingTransport
        do throws(EventLoop.SystemError) {
            transport = try BlockingTransport { SQLTransport(to: [address], loop: $0) }
        } catch {
            throw Failure(error.description)
        }
        defer { transport.end() }
        switch transport.next(until: BootClock.nanoseconds + Int64(timeoutSeconds) * 1_000_000_000) {
        case .connected(.server(let serverInfo)) where serverInfo.isReplica:
            throw Failure("the server is a replica; connect to the primary")
        case .connected: return
        case .closed(let reason, _): throw Failure(reason)
        default: throw .silence
        }
    }

    /// Connects, and blocks for ``timeoutSeconds`` at most.
    static func open(_ address: NodeAddress) throws(Failure) -> any BlockingTable {
        #if PostgreSQL
        if address.store == .postgreSQL { return try PostgreSQLTable(at: address) }
        #endif
        #if MySQL
        if address.store == .mariaDB { return try MySQLTable(at: address) }
        #endif
        throw Failure("\(address.store.name) needs no table")
    }

    /// How long a blocking call waits for the server.
    static let timeoutSeconds = 10
}

/// The table, over a connection that blocks. A statement waits for a lock for a second, and for the server for
/// ``SQLTable/timeoutSeconds``. After a failure the connection is of no use.
protocol BlockingTable {
    /// The table as statements name it.
    var name: String { get }
    /// The text of ``SQLStatement/clock``.
    var clock: String { get }

    func make() throws(SQLTable.Failure) -> SQLTable.Outcome

    /// Inserts the version row with the mark of a restore, unless another process was first.
    func restoreVersionRow() throws(SQLTable.Failure)

    @discardableResult
    func run(_ statement: String) throws(SQLTable.Failure) -> SQLResult

    /// Reads the first unexpired keys from `start` on, in their order, as hexadecimal digits.
    func liveKeys(from start: [UInt8], limit: Int) throws(SQLTable.Failure) -> SQLResult

    /// Deletes the old fencing counters of one page. Reads how many counters it has, how many are deleted, and its last key. Both cursors are
    /// keys, as hexadecimal digits.
    func forgetCounters(
        upTo horizon: Int64, prefix: [UInt8], after cursor: String, isDry: Bool
    ) throws(SQLTable.Failure) -> SQLResult
}
