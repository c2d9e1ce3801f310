#if MySQL
internal import RedlockCore

// The SQL text for the wait queues; see ``SQLPlace`` for their rows. A check of the queue is a `SELECT INTO` of its own,
// because a subquery of a `SET` would lock the waiters' rows, and that of a `DELETE` cannot read the same table.

extension MySQLStatements {
    /// The microseconds for which a queue entry is still valid.
    private static let entryTime =
        "(TIMESTAMPDIFF(MICROSECOND, UTC_TIMESTAMP(6), expires) + \(SQLPlace.backdating * 1_000))"
    private static let isWaiting = "\(entryTime) / 1000 BETWEEN 0 AND -fencing_token"
    private static let isEntry = "owner = '' AND fencing_token < 0"
    private static let order = "SUBSTRING(resource, \(SQLPlace.queueBytes + 1))"
    private static let queue = "LEFT(resource, \(SQLPlace.queueBytes))"

    /// Returns the FROM and WHERE clauses for the valid entries ahead of these places.
    private static func waiters(before places: [SQLPlace], includingOwn: Bool = false) -> String {
        let ranges = places.map {
            "resource > \(literal($0.queue)) AND resource \(includingOwn ? "<=" : "<") \(literal($0.row))"
        }
        return "FROM redlock FORCE INDEX (PRIMARY) WHERE (\(ranges.joined(separator: " OR "))) AND \(isWaiting)"
    }

    /// Returns the SQL that sets `@queued` to whether a waiter is ahead.
    static func checkQueue(of place: SQLPlace) -> String {
        "SELECT COUNT(*) > 0 INTO @queued \(waiters(before: [place]))"
    }

    /// Returns the SQL that sets `@queued` to a list of the queues with a waiter ahead, for ``isQueued(_:)``.
    static func checkQueues(of places: [SQLPlace]) -> String {
        "SELECT COALESCE(GROUP_CONCAT(DISTINCT \(queue)), x'') INTO @queued \(waiters(before: places))"
    }

    static func isQueued(_ place: SQLPlace) -> String { "LOCATE(\(literal(place.queue)), @queued)" }

    private static func checkHolder(of place: SQLPlace, is ownerID: OwnerID) -> String {
        "SELECT COUNT(*) INTO @holds FROM redlock WHERE \(own(place.key, ownerID: ownerID))"
    }

    private static func entryEnd(of place: SQLPlace) -> String { end(place.lifetime - SQLPlace.backdating) }

    static func join(_ place: SQLPlace, ownerID: OwnerID, label: String, ifHolding: Bool) -> [String] {
        let isEntry = "redlock.owner = '' AND redlock.fencing_token < 0"
        let updates = ["expires", "holder", "fencing_token"].map {
            "\($0) = IF(\(isEntry), VALUES(\($0)), redlock.\($0))"
        }
        return [
            checkHolder(of: place, is: ownerID),
            """
            INSERT INTO redlock (resource, owner, expires, fencing_token, holder)
            SELECT \(literal(place.row)), '', \(entryEnd(of: place)), \(-place.lifetime), \(literal(label.utf8))
            FROM DUAL WHERE @holds = \(ifHolding) ON DUPLICATE KEY UPDATE \(updates.joined(separator: ", "))
            """,
        ]
    }

    static func leave(_ place: SQLPlace, ownerID: OwnerID) -> [String] {
        let deletion = "DELETE FROM redlock WHERE resource = \(literal(place.row)) AND \(isEntry)"
        return place.entry.staysInQueue ? [checkHolder(of: place, is: ownerID), "\(deletion) AND @holds"] : [deletion]
    }

    static func ahead(of place: SQLPlace) -> String {
        "SELECT COUNT(*), CEIL(MAX(\(entryTime)) / 1000) \(waiters(before: [place]))"
    }

    static func firstWaiters(before place: SQLPlace) -> String {
        "SELECT \(order), holder \(waiters(before: [place])) ORDER BY resource LIMIT \(Limits.reportedWaiters)"
    }

    static func read(_ places: [SQLPlace], renewing: Bool) -> [String] {
        let renewal = """
            UPDATE redlock FORCE INDEX (PRIMARY) SET expires = \(entryEnd(of: places[0])), fencing_token = \(-places[0].lifetime)
            WHERE resource IN (\(places.map { literal($0.row) }.joined(separator: ","))) AND \(isEntry) AND \(isWaiting)
            """
        let counts = """
            SELECT LOWER(HEX(\(queue))), COUNT(*), MAX(LEFT(\(order), 16)) \(waiters(before: places, includingOwn: true))
            GROUP BY 1
            """
        return (renewing ? [renewal] : []) + holders(of: places.map(\.key)) + [counts]
    }
}
#endif
