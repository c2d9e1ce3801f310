internal import RedlockCore

/// A release, or an uncontended acquire. Many such changes can be combined into one statement, which is much cheaper
/// for the server.
struct SQLChange: Hashable, Sendable {
    var key: [UInt8]
    var ownerID: OwnerID
    /// The TTL of an acquire; zero for a release.
    var milliseconds: Int64 = 0
    var label = ""

    var isAcquire: Bool { milliseconds > 0 }

    /// Returns nil unless the statement is an uncontended acquire or a release.
    init?(_ statement: SQLStatement) {
        switch statement {
        case .acquire(let key, let ownerID, let milliseconds, let label, isContended: false):
            self.key = key
            self.ownerID = ownerID
            self.milliseconds = milliseconds
            self.label = label
        case .free(let key, let ownerID):
            self.key = key
            self.ownerID = ownerID
        default:
            return nil
        }
    }
}

extension [SQLStatement] {
    /// The statements, with consecutive uncontended acquires and releases combined into one. The order is preserved,
    /// because a consistent key order prevents deadlocks between clients.
    var joined: [SQLStatement] {
        var joined: [SQLStatement] = []
        var start = 0
        while start < count {
            var changes = [SQLChange]()
            var keys = Set<[UInt8]>()
            for statement in self[start...] {
                guard let change = SQLChange(statement), keys.insert(change.key).inserted else { break }
                changes.append(change)
            }
            joined.append(changes.count > 1 ? .together(changes) : self[start])
            start += Swift.max(changes.count, 1)
        }
        return joined
    }
}

extension SQLStatement {
    /// Splits the result of a combined statement into one result for each original statement.
    func split(_ result: SQLResult) -> [SQLResult] {
        guard case .together(let changes) = self else { return [result] }
        var rows: [String?: ArraySlice<String?>] = [:]
        for start in stride(from: 0, to: result.row.count - 2, by: 3) {
            rows[result.row[start]] = result.row[start + 1...start + 2]
        }
        return changes.map { change in
            guard let row = rows[change.key.hexadecimal], row.first == change.ownerID.description else {
                return SQLResult()
            }
            return SQLResult(row: Array(row.suffix(1)), changed: 1)
        }
    }
}
