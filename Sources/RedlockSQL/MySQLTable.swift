#if MySQL
internal import CMariaDB
internal import RedlockCore
internal import NodeLinks

/// Makes the table over a connection that blocks.
enum MySQLTable {
    static func make(at address: NodeAddress) throws(SQLTable.Failure) -> SQLTable.Outcome {
        let handle = try connect(to: address)
        for statement in MySQLStatements.table.split(separator: ";\n") {
            guard unsafe mysql_query(handle.pointer, String(statement)) != 0 else { continue }
            // The table exists.
            guard handle.message.code == 1_050 else { throw SQLTable.Failure("\(handle.message)") }
            guard version(by: handle) == SQLServer.tableVersion else {
                throw SQLTable.Failure("there is another table of the name redlock, or one of another version")
            }
            return .found
        }
        return .made
    }

    static func forgetNumbers(
        upTo cutoff: Int64, age: Nanoseconds, at address: NodeAddress, _ prefix: [UInt8], _ isDry: Bool
    ) throws(SQLTable.Failure) -> Int {
        let handle = try connect(to: address)
        var count = 0
        for statement in MySQLStatements.forgetNumbers(upTo: cutoff, age: age, prefix: prefix, isDry: isDry) {
            guard unsafe mysql_query(handle.pointer, statement) == 0 else {
                throw SQLTable.Failure("\(handle.message)")
            }
            if let rows = unsafe mysql_store_result(handle.pointer) {
                defer { unsafe mysql_free_result(rows) }
                count = unsafe SQLResult(rows)[0].map { Int($0) } ?? 0
            } else if statement.hasPrefix("DELETE") {
                count = Int(exactly: unsafe mysql_affected_rows(handle.pointer)) ?? 0
            }
        }
        return count
    }

    private static func connect(to address: NodeAddress) throws(SQLTable.Failure) -> MySQLHandle {
        do throws(MySQLMessage) {
            return try MySQLHandle.connect(to: address, name: "redlock")
        } catch {
            throw SQLTable.Failure(error.outage.reason)
        }
    }

    private static func version(by handle: MySQLHandle) -> String? {
        guard unsafe mysql_query(handle.pointer, "SELECT token FROM redlock WHERE resource = ''") == 0,
            let rows = unsafe mysql_store_result(handle.pointer)
        else { return nil }
        defer { unsafe mysql_free_result(rows) }
        return unsafe SQLResult(rows).row.first.flatMap { $0 }
    }
}
#endif
