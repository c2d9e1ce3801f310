internal import RedlockCore

/// A release, or an uncontended acquire. Many such changes can be combined into one statement, which is much cheaper
/// for the server.
struct SQLChange: Hashable, Sendable {
    var place: SQLPlace
    var ownerID: OwnerID
    /// The TTL of an acquire; zero for a release.
    var milliseconds: Int64 = 0
    var label = ""

    var key: [UInt8] { place.key }
    var isAcquire: Bool { milliseconds > 0 }

    /// Returns nil unless the statement is an uncontended acquire, or a release of a request that does not wait.
    init?(_ statement: SQLStatement) {
        switch statement {
        case .acquire(_, let ownerID, let milliseconds, let label, isContended: false, let place?):
            self.place = place
            self.ownerID = ownerID
            self.milliseconds = milliseconds
            self.label = label
        case .free(let place, let ownerID) where !place.entry.staysInQueue:
            self.place = place
            self.ownerID = ownerID
        default:
            return nil
        }
    }
}

extension [SQLStatement] {
    /// The statements, with consecutive changes combined into one, and consecutive places too. The order is preserved,
    /// because a consistent key order prevents deadlocks between clients.
    var joined: [SQLStatement] {
        var joined: [SQLStatement] = []
        var rest = self[...]
        while let first = rest.first {
            let run: (statement: SQLStatement, count: Int)
            if case .places(let own, let label) = first {
                let places = rest.prefix(withDistinct: \SQLPlace.key) {
                    guard case .places(let places, label) = $0, places[0].lifetime == own[0].lifetime else {
                        return nil
                    }
                    return places[0]
                }
                run = (.places(places, renewingAs: label), places.count)
            } else {
                let changes = rest.prefix(withDistinct: \SQLChange.key, SQLChange.init)
                run = changes.count > 1 ? (.together(changes), changes.count) : (first, 1)
            }
            joined.append(run.statement)
            rest = rest.dropFirst(run.count)
        }
        return joined
    }
}

extension ArraySlice<SQLStatement> {
    /// Converts the first statements, up to one that `part` rejects or that repeats a key.
    fileprivate func prefix<Part>(withDistinct key: (Part) -> [UInt8], _ part: (SQLStatement) -> Part?) -> [Part] {
        var parts: [Part] = []
        var keys = Set<[UInt8]>()
        for statement in self {
            guard let next = part(statement), keys.insert(key(next)).inserted else { break }
            parts.append(next)
        }
        return parts
    }
}

extension SQLStatement {
    /// Whether the statement stands for those of several commands.
    var isCombined: Bool {
        switch self {
        case .together: true
        case .places(let places, _): places.count > 1
        default: false
        }
    }

    /// Splits the result of a combined statement into one result for each original statement.
    func split(_ result: SQLResult) -> [SQLResult] {
        switch self {
        case .places(let places, _):
            let rows = result.keyedRows
            return places.map { $0.result(in: rows) }
        case .together(let changes):
            let rows = result.keyedRows
            return changes.map { change in
                guard let row = rows[change.key.hexadecimal], row[0] == change.ownerID.description else {
                    return SQLResult()
                }
                return SQLResult(row: [row[1]], changed: 1)
            }
        default: return [result]
        }
    }
}

extension SQLResult {
    /// The second and third of three columns, by the first.
    fileprivate var keyedRows: [String?: [String?]] {
        let starts = stride(from: 0, to: row.count - 2, by: 3)
        return Dictionary(starts.map { (row[$0], [row[$0 + 1], row[$0 + 2]]) }) { _, later in later }
    }
}
