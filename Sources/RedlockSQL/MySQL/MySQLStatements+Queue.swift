#if MySQL
internal import RedlockCore

// The SQL text for the wait queues; see ``SQLPlace`` for their rows. A check is a `SELECT INTO` of its own, because a
// subquery of a `SET` would lock the rows that it reads, and that of a `DELETE` cannot read the same table. The server
// counts a `SELECT INTO` as a changed row.

extension MySQLStatements {
    /// The microseconds for which a queue entry is still valid.
    private static let entryTime =
        "(TIMESTAMPDIFF(MICROSECOND, UTC_TIMESTAMP(6), expires) + \(SQLPlace.backdating * 1_000))"
    private static let isWaiting = "\(entryTime) / 1000 BETWEEN 0 AND -fencing_token"
    private static let isEntry = "owner = '' AND fencing_token < 0"
    private static let order = "SUBSTRING(resource, \(SQLPlace.queueBytes + 1))"
    private static let queue = "LEFT(resource, \(SQLPlace.queueBytes))"

    /// Returns the condition for the valid entries ahead of these places.
    static func isAhead(of places: [SQLPlace]) -> String {
        let ranges = places.map { "resource > \(literal($0.queue)) AND resource < \(literal($0.row))" }
        return "(\(ranges.joined(separator: " OR "))) AND \(isWaiting)"
    }

    private static func waiters(before places: [SQLPlace]) -> String {
        "FROM redlock FORCE INDEX (PRIMARY) WHERE \(isAhead(of: places))"
    }

    /// Returns the SQL that sets `@queued` to a list of the queues with a waiter ahead.
    static func checkQueues(of places: [SQLPlace]) -> String {
        "SELECT COALESCE(GROUP_CONCAT(DISTINCT \(queue)), x'') INTO @queued \(waiters(before: places))"
    }

    private static func checkHolder(of place: SQLPlace, is ownerID: OwnerID) -> String {
        "SELECT COUNT(*) INTO @holds FROM redlock WHERE \(own(place.key, ownerID: ownerID))"
    }

    private static let insertEntry = "INSERT INTO redlock (resource, owner, expires, fencing_token, holder)"

    /// Returns the SQL that sets the variables of ``entry(_:)``. With them, a batch of renewals is short, which matters
    /// because MariaDB copies a statement's text into its binary log.
    private static func prepareEntries(like place: SQLPlace, label: String) -> String {
        "SET @end = \(end(place.lifetime - SQLPlace.backdating)), @label = \(literal(label.utf8))"
    }

    private static func entry(_ place: SQLPlace) -> String { "\(literal(place.row)),'',@end,\(-place.lifetime),@label" }

    private static let renewEntry =
        "ON DUPLICATE KEY UPDATE "
        + ["expires", "holder", "fencing_token"].map {
            "\($0) = IF(redlock.owner = '' AND redlock.fencing_token < 0, VALUES(\($0)), redlock.\($0))"
        }.joined(separator: ", ")

    static func join(_ place: SQLPlace, ownerID: OwnerID, label: String, ifHolding: Bool) -> [String] {
        [
            checkHolder(of: place, is: ownerID), prepareEntries(like: place, label: label),
            "\(insertEntry) SELECT \(entry(place)) FROM DUAL WHERE @holds = \(ifHolding) \(renewEntry)",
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

    static func read(_ places: [SQLPlace], renewingAs label: String?) -> [String] {
        let rows = places.lazy.map { "(\(entry($0)))" }
        let renewal = label.map {
            [
                prepareEntries(like: places[0], label: $0),
                "\(insertEntry) VALUES \(rows.joined(separator: ",")) \(renewEntry)",
            ]
        }
        let counts = "SELECT LOWER(HEX(\(queue))), COUNT(*), 0 \(waiters(before: places)) GROUP BY 1"
        return (renewal ?? []) + holders(of: places.map(\.key)) + [counts]
    }
}
#endif
