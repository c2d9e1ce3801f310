#if PostgreSQL
internal import RedlockCore
internal import RedlockIO
internal import RedlockPlatform
internal import RedlockText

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

    func make() throws(SQLTable.Failure) -> SQLTable.Outcome {
        if case let stranger?? = try run(PostgreSQLInspection(table: name).stranger).row.first {
            throw SQLTable.Failure(
                "the table redlock or its schema belongs to the role \(stranger.excerpt()), which could run code as its "
                    + "clients. If you trust that role, run `redlock init` as that role; the clients need no change. "
                    + "If not, use another schema (?schema=NAME) before you start the first client")
        }
        guard try run("SELECT (to_regclass('\(name)') IS NULL)::int")[0] == 1 else { return .found }
        try run(statements.creation)
        return .made
    }

    func remarks() throws(SQLTable.Failure) -> [ServerInfo.Remark] {
        let inspection = PostgreSQLInspection(table: name)
        func remark(_ seen: String, removals query: String) throws(SQLTable.Failure) -> [ServerInfo.Remark] {
            let removals = try run(query).row.compactMap { $0?.excerpt(500) }
            let risk = "Such code runs with the permissions of each client, and can give a lock two holders."
            return removals.isEmpty ? [] : [.init(seen: seen, risk: risk, change: removals.joined(separator: " "))]
        }
        let isPooled = try handle.isPooled(process: run(PostgreSQLStatements.process))
        let sharesPool = try run(inspection.isOfApplication)[0] == 1 && isPooled
        return try (sharesPool ? [SQLServer.sharedPool] : [])
            + run(PostgreSQLInspection.lacksStandby).row.map { _ in SQLServer.standbyMissing }
            + remark("the table redlock has triggers, row security or other code", removals: inspection.code)
            + remark("another role may add code to the table redlock", removals: inspection.grants)
    }

    func columns() throws(SQLTable.Failure) -> Set<String> {
        guard try run("SELECT pg_is_in_recovery()::int")[0] == 0 else { throw .replica }
        let query =
            "SELECT attname FROM pg_attribute JOIN pg_class ON oid = attrelid WHERE oid = '\(name)'::regclass AND relkind = 'r'"
        return Set(try run(query).row.compactMap(\.self))
    }

    func renameOldColumns() throws(SQLTable.Failure) {
        try run("ALTER TABLE \(name) RENAME token TO owner; ALTER TABLE \(name) RENAME number TO fencing_token")
    }

    func restoreVersionRow() throws(SQLTable.Failure) {
        try run(
            "INSERT INTO \(name) (resource, owner, expires, holder) "
                + "VALUES ('', '\(TableVersion.current)', 'epoch', 'restored') ON CONFLICT DO NOTHING")
    }

    func liveKeys(from start: [UInt8], limit: Int) throws(SQLTable.Failure) -> SQLResult {
        try run(
            """
            SELECT encode(resource, 'hex') FROM \(name) WHERE resource >= decode('\(start.hexadecimal)', 'hex')
            AND expires > clock_timestamp() ORDER BY resource LIMIT \(limit)
            """)
    }

    @discardableResult
    func run(_ text: String) throws(SQLTable.Failure) -> SQLResult {
        try SQLTable.withTimeout { [handle, statements] () throws(SQLTable.Failure) in
            try handle.transaction(text, diagnosis: PostgreSQLDiagnosis(schema: statements.schema))
        }
    }
}
#endif
