#if PostgreSQL
internal import CRedlockPostgreSQL
internal import RedlockIO
internal import RedlockPlatform

@safe
final class PostgreSQLTable: BlockingTable {
    private let handle: PostgreSQLHandle
    private let statements: PostgreSQLStatements

    init(at address: NodeAddress) throws(SQLTable.Failure) {
        statements = PostgreSQLStatements(schema: address.schema)
        do throws(DialFailure) {
            handle = try PostgreSQLHandle.connect(to: address, name: "redlock")
        } catch {
            throw SQLTable.Failure(error.reason)
        }
    }

    private var connection: OpaquePointer { unsafe handle.pointer }

    var name: String { statements.table }
    var clock: String { statements.text(.clock) }

    func make() throws(SQLTable.Failure) -> SQLTable.Outcome {
        let exists = try transaction("SELECT (to_regclass('\(statements.table)') IS NOT NULL)::int")[0] == 1
        try transaction((exists ? "" : statements.creation) + statements.text(.checkOwner))
        return exists ? .found : .made
    }

    func liveKeys(from start: [UInt8], limit: Int) throws(SQLTable.Failure) -> SQLResult {
        try run(
            """
            SELECT encode(resource, 'hex') FROM \(name) WHERE resource >= decode('\(start.hexadecimal)', 'hex')
            AND expires > clock_timestamp() ORDER BY resource LIMIT \(limit)
            """)
    }

    func forgetCounters(
        upTo horizon: Int64, prefix: [UInt8], after cursor: String, isDry: Bool
    ) throws(SQLTable.Failure) -> SQLResult {
        try run(statements.forgetCounters(upTo: horizon, prefix: prefix, after: cursor, isDry: isDry))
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

    private func nextResult() throws(SQLTable.Failure) -> OpaquePointer? {
        while unsafe libpq.PQisBusy(connection) == 1 {
            guard handle.wait(for: POLLIN) else { throw .silence }
            guard unsafe libpq.PQconsumeInput(connection) == 1 else { throw Self.lost }
        }
        return unsafe libpq.PQgetResult(connection)
    }
}
#endif
