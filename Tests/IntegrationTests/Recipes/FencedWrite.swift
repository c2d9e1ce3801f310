import Redlock

/// - Parameter execute: Runs a statement with your PostgreSQL client, and returns the number of changed rows.
func setTotal(_ total: Int64, under lease: Lease, execute: (String, [Int64]) async throws -> Int) async throws {
    guard let token = lease.fencingToken else { preconditionFailure("set Configuration.fencing") }
    let sql = "UPDATE invoice SET total = $1, fence = $2 WHERE id = 42 AND fence <= $2"
    guard try await execute(sql, [total, token]) == 1 else { throw LaterHolder() }
}

struct LaterHolder: Error {}
