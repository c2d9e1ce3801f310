#if MySQL
internal import CRedlockMariaDB
internal import RedlockCore
internal import RedlockIO

struct MySQLTable: BlockingTable {
    private let handle: MySQLHandle

    init(at address: NodeAddress) throws(SQLTable.Failure) {
        do throws(DialFailure) {
            handle = try MySQLHandle.connect(to: address, name: "redlock")
        } catch {
            throw SQLTable.Failure(error.reason)
        }
        for statement in MySQLStatements.settings { try run(statement) }
    }

    var name: String { "redlock" }

    func make() throws(SQLTable.Failure) -> SQLTable.Outcome {
        guard try run("SHOW TABLES LIKE 'redlock'").row.isEmpty else { return .found }
        for statement in MySQLStatements.table.split(separator: ";\n") { try run(String(statement)) }
        return .made
    }

    func remarks() throws(SQLTable.Failure) -> [ServerInfo.Remark] {
        try run(MySQLStatements.lacksReplica).row.count == 4 ? [SQLServer.standbyMissing] : []
    }

    func columns() throws(SQLTable.Failure) -> Set<String> {
        // An administrator may write to a replica, which would break its replication.
        guard try run("SELECT CONCAT(@@read_only) IN ('0', 'OFF')")[0] == 1 else { throw .replica }
        let isOurs = "table_schema = DATABASE() AND table_name = 'redlock'"
        let query = """
            SELECT column_name FROM information_schema.columns WHERE \(isOurs)
            AND EXISTS (SELECT 1 FROM information_schema.tables WHERE \(isOurs) AND table_type <> 'VIEW')
            """
        return Set(try run(query).row.compactMap(\.self))
    }

    func renameOldColumns() throws(SQLTable.Failure) {
        try run(
            "ALTER TABLE redlock RENAME COLUMN token TO owner, RENAME COLUMN number TO fencing_token, "
                + "MODIFY \(MySQLStatements.holderColumn)")
    }

    func restoreVersionRow() throws(SQLTable.Failure) {
        try run(
            "INSERT IGNORE INTO redlock (resource, owner, expires, holder) "
                + "VALUES ('', '\(TableVersion.current)', '1970-01-01', 'restored')")
    }

    /// Lists unexpired keys. `FORCE INDEX` makes the query fail if `redlock` is a view. Views must be rejected, because
    /// a view could run another user's code with this user's permissions.
    func liveKeys(from start: [UInt8], limit: Int) throws(SQLTable.Failure) -> SQLResult {
        try run(
            """
            SELECT HEX(resource) FROM redlock FORCE INDEX (PRIMARY) WHERE resource >= X'\(start.hexadecimal)'
            AND expires > UTC_TIMESTAMP(6) ORDER BY resource LIMIT \(limit)
            """)
    }

    @discardableResult
    func run(_ statement: String) throws(SQLTable.Failure) -> SQLResult {
        try SQLTable.withTimeout { [handle] () throws(SQLTable.Failure) in
            guard unsafe libmariadb.mysql_query(handle.pointer, statement) == 0 else {
                throw SQLTable.Failure("\(handle.message)")
            }
            guard let rows = unsafe libmariadb.mysql_store_result(handle.pointer) else { return SQLResult() }
            defer { unsafe libmariadb.mysql_free_result(rows) }
            return unsafe SQLResult(rows)
        }
    }
}
#endif
