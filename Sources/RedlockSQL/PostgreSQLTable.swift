#if PostgreSQL
internal import CPostgreSQL
internal import NodeLinks
internal import Platform

@safe
final class PostgreSQLTable: BlockingTable {
    private let connection: OpaquePointer?
    private let statements: PostgreSQLStatements

    init(at address: NodeAddress) throws(SQLTable.Failure) {
        statements = PostgreSQLStatements(schema: address.schema)
        if let failure = LibPQ.failure { throw SQLTable.Failure(failure) }
        let parameters =
            PostgreSQLParameters.all(for: address, hosts: []) + [("connect_timeout", String(SQLTable.patience))]
        unsafe connection = unsafe withCStrings(parameters.map(\.0)) { names in
            unsafe withCStrings(parameters.map(\.1)) { values in unsafe libpq.PQconnectdbParams(names, values, 0) }
        }
        _ = unsafe libpq.PQsetNoticeReceiver(connection, { _, _ in }, nil)
        guard unsafe libpq.PQstatus(connection) == CONNECTION_OK else {
            throw SQLTable.Failure(
                PostgreSQLMessage.outage(unsafe String(cString: libpq.PQerrorMessage(connection)!)).reason)
        }
    }

    deinit { unsafe libpq.PQfinish(connection) }

    var name: String { statements.table }
    var clock: String { statements.text(.clock) }

    func make() throws(SQLTable.Failure) -> SQLTable.Outcome {
        let exists = try transaction("SELECT (to_regclass('\(statements.table)') IS NOT NULL)::int")[0] == 1
        try transaction((exists ? "" : statements.creation) + statements.text(.checkOwner))
        return exists ? .found : .made
    }

    func forgetNumbers(
        upTo horizon: Int64, prefix: [UInt8], after place: String, isDry: Bool
    ) throws(SQLTable.Failure) -> SQLResult {
        try run(statements.forgetNumbers(upTo: horizon, prefix: prefix, after: place, isDry: isDry))
    }

    @discardableResult
    func run(_ text: String) throws(SQLTable.Failure) -> SQLResult {
        try transaction("\(statements.text(.checkOwner)); \(text)")
    }

    /// The text may have several statements. The result is that of the last one.
    @discardableResult
    private func transaction(_ text: String) throws(SQLTable.Failure) -> SQLResult {
        // A pooler may give each transaction another session.
        let settings = """
            SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = '1s';
            SET LOCAL search_path = pg_catalog, pg_temp;
            """
        guard unsafe libpq.PQsendQuery(connection, settings + text) == 1 else { throw Self.lost }
        var last = SQLResult()
        while let result = unsafe try nextResult() {
            defer { unsafe libpq.PQclear(result) }
            guard unsafe [PGRES_COMMAND_OK, PGRES_TUPLES_OK].contains(libpq.PQresultStatus(result)) else {
                throw SQLTable.Failure(unsafe PostgreSQLMessage.failure(result, statement: nil).reason)
            }
            last = unsafe SQLResult(result)
        }
        return last
    }

    private static let lost = SQLTable.Failure("the connection was lost")

    /// libpq itself would wait for a silent server without end.
    private func nextResult() throws(SQLTable.Failure) -> OpaquePointer? {
        while unsafe libpq.PQisBusy(connection) == 1 {
            var entry = pollfd(fd: unsafe libpq.PQsocket(connection), events: Int16(POLLIN), revents: 0)
            guard unsafe poll(&entry, 1, Int32(SQLTable.patience) * 1_000) != 0 else { throw .silence }
            guard unsafe libpq.PQconsumeInput(connection) == 1 else { throw Self.lost }
        }
        return unsafe libpq.PQgetResult(connection)
    }
}
#endif
