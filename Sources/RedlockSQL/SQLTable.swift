package import RedlockCore
package import RedlockIO
internal import RedlockPlatform

/// The table that holds the locks of a SQL node. An operator creates the table once, with `redlock init` or by hand.
package enum SQLTable {
    package enum Outcome: Hashable, Sendable {
        case made
        /// The table already existed, with the current format version.
        case found
        /// The table had an older format version, and was converted with all its rows.
        case migrated
        /// The table existed but had been emptied, so the row with its format version was inserted again. Clients treat
        /// this as a data loss, like a restore from a backup, because the deleted rows may include locks that are still
        /// held.
        case repaired
    }

    /// The reason why the table could not be created or changed.
    package struct Failure: Error, Hashable, Sendable, CustomStringConvertible {
        package var description: String

        package init(_ description: String) { self.description = description }

        static let replica = Failure("the server is a replica; connect to the primary")
        static let silence = Failure("the server did not answer within \(timeoutSeconds) s")
    }

    /// Returns the SQL that creates the table; nil for a store that needs no table.
    package static func statements(for address: NodeAddress) -> String? {
        #if MySQL
        if address.store == .mariaDB { return MySQLStatements.table }
        #endif
        return address.store == .postgreSQL ? PostgreSQLStatements(schema: address.schema).creation : nil
    }

    /// Creates the table unless it exists, and migrates an older one. Each step blocks for at most ``timeoutSeconds``.
    package static func make(at address: NodeAddress) throws(Failure) -> Outcome {
        var table = try open(address)
        var outcome: Outcome
        do { outcome = try table.make() } catch {
            // Another process may have created the table at the same moment.
            guard error != .silence else { throw error }
            table = try open(address)
            outcome = try table.make()
        }
        do {
            try checkPrimary(at: address)
            return outcome
        } catch let refusal {
            // The handshake explains best what is wrong with a table that cannot be examined.
            do { _ = try table.state() } catch { throw error == .replica ? error : refusal }
        }
        if try table.state() == .old {
            try SQLMigration.migrate(at: address)
            outcome = .migrated
        }
        // On MySQL, a process that is creating the table inserts the version row in a second step.
        if try table.state() == .emptied { sleep(1) }
        if try table.state() == .emptied {
            // If this fails, the handshake gives the reason.
            try? table.restoreVersionRow()
            outcome = .repaired
        }
        try checkPrimary(at: address)
        return outcome
    }

    /// Returns the warnings that only `redlock doctor` needs; none for a store without a table. Blocks.
    package static func remarks(at address: NodeAddress) -> [ServerInfo.Remark] {
        guard statements(for: address) != nil else { return [] }
        do { return try open(address).remarks() } catch {
            let risk = "A missing standby, or code on the table, may go unnoticed."
            return [.init(seen: "the server could not be examined fully", risk: risk, change: "\(error).")]
        }
    }

    /// Performs a client's handshake, and throws if the server is a replica or cannot grant locks for another reason.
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
            throw .replica
        case .connected: return
        case .closed(let reason, _): throw Failure(reason)
        default: throw .silence
        }
    }

    /// Connects to the server, blocking for at most ``timeoutSeconds``.
    static func open(_ address: NodeAddress) throws(Failure) -> any BlockingTable {
        #if PostgreSQL
        if address.store == .postgreSQL {
            return try withTimeout { () throws(Failure) in try PostgreSQLTable(at: address) }
        }
        #endif
        #if MySQL
        if address.store == .mariaDB { return try withTimeout { () throws(Failure) in try MySQLTable(at: address) } }
        #endif
        throw Failure("\(address.store.name) needs no table")
    }

    /// Runs a blocking call of a client library on its own thread, and abandons the call after ``timeoutSeconds``. The
    /// libraries' own timeouts start again with each byte that arrives.
    static func withTimeout<Value>(_ call: @escaping () throws(Failure) -> Value) throws(Failure) -> Value {
        let outcome = Monitor<Result<Value, Failure>?>(nil)
        do {
            try startThread { [call = UncheckedSendable(call)] in
                let result = Result(catching: call.content)
                outcome.update { $0 = result }
            }
        } catch {
            throw Failure(error.description)
        }
        return try (outcome.wait(atMost: Int64(timeoutSeconds) * 1_000_000_000) { $0 } ?? .failure(.silence)).get()
    }

    /// The time that a blocking call waits for the server.
    static let timeoutSeconds = 10
}

/// Access to the table through a blocking connection. A statement waits up to 1 s for a database lock, and up to
/// ``SQLTable/timeoutSeconds`` for the server's reply. After a failure, the connection must not be reused.
protocol BlockingTable {
    /// The table name to use in SQL statements.
    var name: String { get }

    func make() throws(SQLTable.Failure) -> SQLTable.Outcome

    func remarks() throws(SQLTable.Failure) -> [ServerInfo.Remark]

    /// Returns the names of the columns; none for a view. Throws on a replica.
    func columns() throws(SQLTable.Failure) -> Set<String>

    /// Atomically gives the columns of version 1 or 2 their current names and types.
    func renameOldColumns() throws(SQLTable.Failure)

    /// Inserts the version row into an emptied table, unless another process has already done so. The row's data-loss
    /// marker is set to `restored`, which tells clients that locks may have been lost.
    func restoreVersionRow() throws(SQLTable.Failure)

    @discardableResult
    func run(_ statement: String) throws(SQLTable.Failure) -> SQLResult

    /// Returns the first `limit` unexpired keys from `start` on, sorted. The keys are hex-encoded.
    func liveKeys(from start: [UInt8], limit: Int) throws(SQLTable.Failure) -> SQLResult
}
