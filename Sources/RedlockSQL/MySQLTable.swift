#if MySQL
internal import CMariaDB
internal import RedlockCore
internal import NodeLinks

/// Makes the table over a connection that blocks.
enum MySQLTable {
    static func make(at address: NodeAddress) throws(SQLTable.Failure) -> SQLTable.Outcome {
        let handle = try connect(to: address)
        guard (try? run("SELECT 1 FROM redlock LIMIT 0", by: handle)) == nil else { return .found }
        for statement in MySQLStatements.table.split(separator: ";\n") { _ = try run(String(statement), by: handle) }
        return .made
    }

    static func forgetNumbers(
        upTo cutoff: Int64, age: Nanoseconds, at address: NodeAddress, _ prefix: [UInt8], _ isDry: Bool,
        _ count: (Int) -> Void
    ) throws(SQLTable.Failure) {
        let handle = try connect(to: address)
        let isOld = MySQLStatements.hasOldNumber(prefix: prefix)
        _ = try run(MySQLStatements.horizon(upTo: cutoff, age: age), by: handle)
        if isDry { return count(Int(try run("SELECT count(*) FROM redlock WHERE \(isOld)", by: handle)[0] ?? 0)) }
        // Each statement commits by itself, so that acquires do not wait. The floor comes first.
        _ = try run(MySQLStatements.raiseFloor, by: handle)
        var place: String? = ""
        while let last = place {
            for statement in MySQLStatements.deletePage(after: last, where: isOld) {
                let result = try run(statement, by: handle)
                if statement.hasPrefix("DELETE") { count(result.changed) }
                place = result.row.first.flatMap { $0 }
            }
        }
    }

    private static func connect(to address: NodeAddress) throws(SQLTable.Failure) -> MySQLHandle {
        let handle: MySQLHandle
        do throws(MySQLMessage) {
            handle = try MySQLHandle.connect(to: address, name: "redlock")
        } catch {
            throw SQLTable.Failure(error.outage.reason)
        }
        for statement in MySQLStatements.settings { _ = try run(statement, by: handle) }
        return handle
    }

    private static func run(_ statement: String, by handle: MySQLHandle) throws(SQLTable.Failure) -> SQLResult {
        guard unsafe libmariadb.mysql_query(handle.pointer, statement) == 0 else {
            throw SQLTable.Failure("\(handle.message)")
        }
        guard let rows = unsafe libmariadb.mysql_store_result(handle.pointer) else {
            return SQLResult(changed: Int(exactly: unsafe libmariadb.mysql_affected_rows(handle.pointer)) ?? 0)
        }
        defer { unsafe libmariadb.mysql_free_result(rows) }
        return unsafe SQLResult(rows)
    }
}
#endif
