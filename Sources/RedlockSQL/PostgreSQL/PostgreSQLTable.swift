#if PostgreSQL
internal import RedlockIO
internal import RedlockPlatform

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

    var name: String { statements.table }
    var clock: String { statements.text(.clock) }

    func make() throws(SQLTable.Failure) -> SQLTable.Outcome {
        let exists = try handle.transaction("SELECT (to_regclass('\(statements.table)') IS NOT NULL)::int")[0] == 1
        try handle.transaction((exists ? "" : statements.creation) + statements.text(.checkOwner))
        return exists ? .found : .made
    }

    func restoreVersionRow() throws(SQLTable.Failure) {
        try run(
            "INSERT INTO \(name) (resource, owner, expires, holder) "
                + "VALUES ('', '\(SQLServer.tableVersion)', 'epoch', 'restored') ON CONFLICT DO NOTHING")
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
        try handle.transaction("\(statements.text(.checkOwner)); \(text)")
    }
}
#endif
