internal import RedlockCore

// The SQL text for the wait queues; see ``SQLPlace`` for their rows.

extension PostgreSQLStatements {
    /// The milliseconds for which a queue entry is still valid.
    private static let entryTime =
        "(date_part('epoch', expires - clock_timestamp()) * 1000 + \(SQLPlace.backdating))"
    private static let isWaiting = "\(entryTime) BETWEEN 0 AND -fencing_token"
    private static let isEntry = "owner = '' AND fencing_token < 0"
    private static let order = "encode(substring(resource FROM \(SQLPlace.queueBytes + 1)), 'escape')"

    /// Returns the FROM and WHERE clauses for the valid entries of a queue that sort before the row `end`.
    func waiters(in queue: String, before end: String? = nil) -> String {
        "FROM \(table) WHERE resource > \(queue) AND resource < \(end ?? "\(queue) || 'g'") AND \(Self.isWaiting)"
    }

    /// Returns a query for the message that follows a release: the order of the first waiter, or `free`.
    func messageAfterRelease(in queue: String) -> String {
        let free = String(decoding: Channel.Message.free.payload, as: UTF8.self)
        return "SELECT coalesce((SELECT \(Self.order) \(waiters(in: queue)) ORDER BY resource LIMIT 1), '\(free)')"
    }

    private var isHolding: String {
        "EXISTS (SELECT FROM \(table) WHERE \(isOfKey) AND owner = $2::text AND \(Self.lasts))"
    }

    private func entryEnd(_ lifetime: String) -> String { end("(\(lifetime)::bigint - \(SQLPlace.backdating))") }

    /// The parameters are the key, the owner ID, the request's row, its lifetime, its label, and `ifHolding`.
    var joinText: String {
        """
        INSERT INTO \(table) AS stored (resource, owner, expires, fencing_token, holder)
        SELECT $3::bytea, '', \(entryEnd("$4")), -$4, $5::text WHERE \(isHolding) = $6::bool
        ON CONFLICT (resource) DO UPDATE
        SET expires = excluded.expires, fencing_token = excluded.fencing_token, holder = excluded.holder
        WHERE stored.owner = '' AND stored.fencing_token < 0
        """
    }

    /// A SQL expression that notifies the first waiter, unless that is this request. `$3` and `$4` are the channel's name
    /// and number, `$5` is the queue, and `$6` the request's order. `OFFSET 0` keeps the server from looking twice.
    var notificationOfOther: String {
        let message =
            "SELECT * FROM (\(messageAfterRelease(in: "$5::bytea")) OFFSET 0) head (place) WHERE place <> $6::text"
        return PostgreSQLChannel.notification(message, name: "$3", number: "$4")
    }

    /// The parameters are the key, the owner ID, the request's row, and whether the request stays in the queue.
    var leaveText: String {
        """
        DELETE FROM \(table) WHERE ctid = \(location(of: "$3::bytea")) AND \(Self.isEntry) AND (NOT $4::bool OR \(isHolding))
        """
    }

    /// The parameters are the key, `ifWaiting`, and those of ``notificationOfOther``.
    var passTurnText: String {
        """
        SELECT \(notificationOfOther)
        WHERE NOT EXISTS (SELECT FROM \(table) WHERE \(isOfKey) AND \(Self.lasts) AND (\(Self.changing)) IS NULL)
        AND (NOT $2::bool OR EXISTS (SELECT FROM \(table) WHERE ctid = \(location(of: "$5::bytea || convert_to($6::text, 'UTF8')"))))
        """
    }

    /// The parameters are the queue and the request's row.
    var aheadText: String {
        "SELECT count(*), ceil(max(\(Self.entryTime)))::bigint \(waiters(in: "$1::bytea", before: "$2::bytea"))"
    }

    var waitersText: String {
        "SELECT \(Self.order), holder \(waiters(in: "$1::bytea")) ORDER BY resource LIMIT \(Limits.reportedWaiters)"
    }

    /// The parameters are arrays of the keys, the queues and the rows; the lifetime, or 0 to renew nothing; and the label.
    ///
    /// While an old snapshot is open, each renewal leaves a version of its row. So a renewal finds its row by location,
    /// and reads the rows of other waiters only if the lock is free.
    var placesText: String {
        """
        WITH asked AS MATERIALIZED (
        SELECT *, (SELECT owner FROM \(table) WHERE ctid = \(location(of: "key")) AND \(Self.lasts)) AS held_by,
        CASE WHEN $4::bigint > 0 THEN \(location(of: "entry")) END AS location
        FROM unnest($1::bytea[], $2::bytea[], $3::bytea[]) AS asked (key, queue, entry)),
        renewed AS (UPDATE \(table) SET expires = \(entryEnd("$4")), fencing_token = -$4
        FROM asked WHERE ctid = location AND \(Self.isEntry)),
        added AS (INSERT INTO \(table) (resource, owner, expires, fencing_token, holder)
        SELECT entry, '', \(entryEnd("$4")), -$4, $5::text FROM asked WHERE $4 > 0 AND location IS NULL
        ON CONFLICT (resource) DO NOTHING)
        SELECT encode(key, 'hex'), held_by, NULL FROM asked
        UNION ALL SELECT encode(queue, 'hex'), (SELECT count(*) \(waiters(in: "queue", before: "entry")))::text, NULL
        FROM asked WHERE $4 = 0 OR held_by IS NULL
        """
    }
}
