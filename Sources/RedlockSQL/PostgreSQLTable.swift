#if PostgreSQL
internal import CPostgreSQL
internal import RedlockCore
internal import NodeLinks

/// Makes the table over a connection that blocks.
enum PostgreSQLTable {
    /// Closes the connection after the body.
    private static func connected<Value>(
        to address: NodeAddress, _ body: (OpaquePointer) throws(SQLTable.Failure) -> Value
    ) throws(SQLTable.Failure) -> Value {
        if let failure = LibPQ.failure { throw SQLTable.Failure(failure) }
        let parameters =
            PostgreSQLParameters.all(for: address, hosts: []) + [("connect_timeout", String(SQLTable.patience))]
        let connection = unsafe withCStrings(parameters.map(\.0)) { names in
            unsafe withCStrings(parameters.map(\.1)) { values in unsafe libpq.PQconnectdbParams(names, values, 0) }
        }
        defer { unsafe libpq.PQfinish(connection) }
        _ = unsafe libpq.PQsetNoticeReceiver(connection, { _, _ in }, nil)
        guard unsafe libpq.PQstatus(connection) == CONNECTION_OK, let connection = unsafe connection else {
            throw SQLTable.Failure(
                PostgreSQLMessage.outage(unsafe String(cString: libpq.PQerrorMessage(connection)!)).reason)
        }
        return try unsafe body(connection)
    }

    static func forgetNumbers(
        upTo cutoff: Int64, age: Nanoseconds, at address: NodeAddress, _ prefix: [UInt8], _ isDry: Bool,
        _ count: (Int) -> Void
    ) throws(SQLTable.Failure) {
        try unsafe connected(to: address) { connection throws(SQLTable.Failure) in
            let path = unsafe try schema(over: connection).map { "SET LOCAL search_path = \($0); " } ?? ""
            let settings = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; \(path)"
            // A transaction for each page, because a row that is being deleted cannot be taken.
            var place: String? = ""
            while let last = place {
                let text = PostgreSQLStatements.forgetNumbers(
                    upTo: cutoff, age: age, prefix: prefix, after: last, isDry: isDry)
                let result = unsafe try run(settings + text, over: connection)
                count(Int(result[0] ?? 0))
                place = result.row.last.flatMap { $0 }
            }
        }
    }

    static func make(at address: NodeAddress) throws(SQLTable.Failure) -> SQLTable.Outcome {
        try unsafe connected(to: address) { connection throws(SQLTable.Failure) in
            guard unsafe try schema(over: connection) == nil else { return .found }
            _ = unsafe try run(PostgreSQLStatements.table, over: connection)
            return .made
        }
    }

    /// The schema of the table, quoted; nil if the database has no table.
    private static func schema(over connection: OpaquePointer) throws(SQLTable.Failure) -> String? {
        unsafe try run(PostgreSQLStatements.discovery, over: connection).row.dropFirst().first.flatMap { $0 }
    }

    /// Carries out all statements of the text in one transaction. Returns the result of the last one.
    private static func run(_ text: String, over connection: OpaquePointer) throws(SQLTable.Failure) -> SQLResult {
        guard let result = unsafe libpq.PQexec(connection, text) else {
            throw SQLTable.Failure("the connection was lost")
        }
        defer { unsafe libpq.PQclear(result) }
        guard unsafe [PGRES_COMMAND_OK, PGRES_TUPLES_OK].contains(libpq.PQresultStatus(result)) else {
            throw SQLTable.Failure(unsafe PostgreSQLMessage.failure(result, statement: nil).reason)
        }
        return unsafe SQLResult(result)
    }
}
#endif
