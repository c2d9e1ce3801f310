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
        let parameters =
            PostgreSQLParameters.all(for: address, hosts: []) + [("connect_timeout", String(SQLTable.patience))]
        let connection = unsafe withCStrings(parameters.map(\.0)) { names in
            unsafe withCStrings(parameters.map(\.1)) { values in unsafe PQconnectdbParams(names, values, 0) }
        }
        defer { unsafe PQfinish(connection) }
        unsafe PQsetNoticeReceiver(connection, { _, _ in }, nil)
        guard unsafe PQstatus(connection) == CONNECTION_OK, let connection = unsafe connection else {
            throw SQLTable.Failure(PostgreSQLMessage.outage(unsafe String(cString: PQerrorMessage(connection))).reason)
        }
        return try unsafe body(connection)
    }

    static func forgetNumbers(
        upTo cutoff: Int64, age: Nanoseconds, at address: NodeAddress, _ prefix: [UInt8], _ isDry: Bool
    ) throws(SQLTable.Failure) -> Int {
        try unsafe connected(to: address) { connection throws(SQLTable.Failure) in
            let result = unsafe PQexec(
                connection, PostgreSQLStatements.forgetNumbers(upTo: cutoff, age: age, prefix: prefix, isDry: isDry))
            defer { unsafe PQclear(result) }
            guard unsafe PQresultStatus(result) == PGRES_TUPLES_OK else {
                throw SQLTable.Failure(unsafe failure(result))
            }
            return unsafe firstValue(result).flatMap { Int($0) } ?? 0
        }
    }

    static func make(at address: NodeAddress) throws(SQLTable.Failure) -> SQLTable.Outcome {
        try unsafe connected(to: address) { connection throws(SQLTable.Failure) in unsafe try make(over: connection) }
    }

    private static func make(over connection: OpaquePointer) throws(SQLTable.Failure) -> SQLTable.Outcome {
        // One transaction, because it is one text.
        let result = unsafe PQexec(connection, PostgreSQLStatements.table)
        defer { unsafe PQclear(result) }
        guard unsafe PQresultStatus(result) != PGRES_COMMAND_OK else { return .made }
        let failure = unsafe failure(result)
        guard failure.hasSuffix("(42P07)") else { throw SQLTable.Failure(failure) }
        let version = unsafe PQexec(connection, "SELECT token FROM redlock WHERE resource = ''")
        defer { unsafe PQclear(version) }
        guard unsafe firstValue(version) == SQLServer.tableVersion
        else {
            throw SQLTable.Failure("there is another table of the name redlock, or one of another version")
        }
        return .found
    }

    private static func failure(_ result: OpaquePointer?) -> String {
        guard let result = unsafe result else { return "the connection was lost" }
        return unsafe PostgreSQLMessage.failure(result, statement: nil).reason
    }

    private static func firstValue(_ result: OpaquePointer?) -> String? {
        guard unsafe PQntuples(result) == 1, unsafe PQnfields(result) > 0 else { return nil }
        return unsafe String(cString: PQgetvalue(result, 0, 0))
    }
}
#endif
