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

    /// The parameters are those of ``Name/free``, and whether the request stays in the queue.
    ///
    /// The next waiter is notified even if the lock looks held. A release may be about to commit, and name this request.
    var leaveText: String {
        let row = "$5::bytea || convert_to($6::text, 'UTF8')"
        let next = """
            SELECT * FROM (SELECT \(Self.order) AS place \(waiters(in: "$5")) AND resource <> \(row)
            ORDER BY resource LIMIT 1) head WHERE place > $6 COLLATE "C"
            """
        return """
            WITH own AS MATERIALIZED (SELECT \(isHolding) AS holds),
            gone AS (DELETE FROM \(table) USING own WHERE ctid = \(location(of: row)) AND \(Self.isEntry)
            AND (holds OR NOT $7::bool) RETURNING NOT holds AND \(Self.isWaiting) AS has_given_up)
            SELECT \(PostgreSQLChannel.notification(next, name: "$3", number: "$4")) FROM gone WHERE has_given_up
            """
    }

    /// The parameters are the queue and the request's row.
    var aheadText: String {
        "SELECT count(*), ceil(max(\(Self.entryTime)))::bigint \(waiters(in: "$1::bytea", before: "$2::bytea"))"
    }

    var waitersText: String {
        "SELECT \(Self.order), holder \(waiters(in: "$1::bytea")) ORDER BY resource LIMIT \(Limits.reportedWaiters)"
    }

    /// The parameters are arrays of the keys, the queues and the rows, and the lifetime, or 0 to renew nothing.
    var placesText: String {
        """
        WITH asked AS MATERIALIZED (
        SELECT *, \(location(of: "key")) AS key_location, CASE WHEN $4::bigint > 0 THEN \(location(of: "entry")) END AS location
        FROM unnest($1::bytea[], $2::bytea[], $3::bytea[]) AS asked (key, queue, entry)),
        renewed AS (UPDATE \(table) SET expires = \(entryEnd("$4")), fencing_token = -$4
        FROM asked WHERE ctid = location AND \(Self.isEntry) AND \(Self.isWaiting))
        SELECT encode(key, 'hex'), (SELECT owner FROM \(table) WHERE ctid = key_location AND \(Self.lasts)), NULL FROM asked
        UNION ALL SELECT encode(queue, 'hex'), waiters::text, last FROM asked, LATERAL (
        SELECT count(*) AS waiters, max(\(Self.order) COLLATE "C") AS last \(waiters(in: "queue", before: "entry || 'g'"))) counted
        """
    }
}
