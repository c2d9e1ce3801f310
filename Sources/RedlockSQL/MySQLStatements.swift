#if MySQL
internal import RedlockCore

/// The statements for MariaDB and MySQL, as text. They keep to what the manuals of both describe.
///
/// Times are those of `UTC_TIMESTAMP(6)`, because `NOW()` is local time. It is the start of the statement, so a key that was waited
/// for lasts a little less long, but no less than from the moment it was asked for.
enum MySQLStatements {
    /// Settings of a session, whatever those of its user are. A transaction that waits for a row keeps all commands of this client
    /// waiting; the shortest limit for that is one second.
    static let settings = [
        "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED",
        """
        SET SESSION sql_mode = 'STRICT_ALL_TABLES', SESSION innodb_lock_wait_timeout = 1,
        SESSION completion_type = 'NO_CHAIN'
        """,
    ]

    /// They change nothing, and fail if the user lacks a right or the table is missing.
    static let rights = [
        "EXPLAIN UPDATE redlock SET token = token WHERE FALSE", "EXPLAIN DELETE FROM redlock WHERE FALSE",
        "EXPLAIN INSERT INTO redlock SELECT * FROM redlock WHERE FALSE",
    ]

    /// What to do if the user lacks a right.
    static let grant = "GRANT SELECT, INSERT, UPDATE, DELETE ON redlock TO the user"

    /// Makes the table. Users need the right to use it.
    static let table = """
        CREATE TABLE redlock (
            resource VARBINARY(1024) NOT NULL PRIMARY KEY,
            token VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
            expires DATETIME(6) NOT NULL,
            number BIGINT NOT NULL DEFAULT 0,
            holder VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin NOT NULL DEFAULT ''
        ) ENGINE = InnoDB ROW_FORMAT = DYNAMIC;
        INSERT INTO redlock (resource, token, expires) VALUES ('', '\(SQLServer.tableVersion)', '1970-01-01');
        """

    /// Raises the floor and deletes the numbers up to it, in one transaction. A SELECT reads how many.
    static func forgetNumbers(
        upTo cutoff: Int64, age: Nanoseconds, prefix: [UInt8], isDry: Bool
    ) -> [String] {
        // One time for all statements, so no deleted number is above the floor.
        let horizon = """
            SET @horizon = LEAST(\(cutoff),
            TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6)) - \(age.count / 1_000))
            """
        let old = """
            resource <> '' AND number BETWEEN 1 AND @horizon AND expires < UTC_TIMESTAMP(6)
            AND LEFT(resource, \(prefix.count)) = \(literal(prefix))
            """
        if isDry { return [horizon, "SELECT count(*) FROM redlock WHERE \(old)"] }
        return [
            horizon, "START TRANSACTION", "UPDATE redlock SET number = GREATEST(number, @horizon) WHERE resource = ''",
            "DELETE FROM redlock WHERE \(old)", "COMMIT",
        ]
    }

    /// The texts for a statement. Its result has the columns of all rows, and the number of all rows that were changed.
    ///
    /// - Parameter isMariaDB: Where the server keeps its status differs.
    static func texts(for statement: SQLStatement, isMariaDB: Bool) -> [String] {
        switch statement {
        case .take(let key, let token, let milliseconds, let label):
            take(literal(key), "'\(token)'", end(milliseconds), literal([UInt8](label.utf8)))
        case .extend(let key, let token, let milliseconds):
            ["UPDATE redlock SET expires = GREATEST(expires, \(end(milliseconds))) WHERE \(own(key, token))"]
        case .shorten(let key, let token, let milliseconds):
            ["UPDATE redlock SET expires = \(end(milliseconds)) WHERE \(own(key, token))"]
        case .raise(let key, let token, let number):
            // A table that is being changed cannot be read, but a copy of its row can.
            [
                """
                UPDATE redlock SET number = \(number) WHERE \(own(key, token)) AND IF(number > 0, number, COALESCE(
                (SELECT number FROM (SELECT number FROM redlock WHERE resource = '') AS line), 0)) < \(number)
                """
            ]
        case .state(let key, let token):
            [
                """
                SELECT token = '\(token)', \(remaining),
                IF(number > 0, number, COALESCE((SELECT number FROM redlock WHERE resource = ''), 0))
                FROM redlock WHERE resource = \(literal(key)) AND expires > UTC_TIMESTAMP(6)
                """
            ]
        case .free(let key, let token, _):
            // A DELETE would cause deadlocks with clients that insert the same key.
            ["UPDATE redlock SET token = '', expires = '1970-01-01' WHERE \(own(key, token))"]
        case .holder(let key):
            [
                """
                SELECT RTRIM(CONCAT(token, ' ', holder)), \(remaining)
                FROM redlock WHERE resource = \(literal(key)) AND expires > UTC_TIMESTAMP(6)
                """
            ]
        case .number(let key):
            ["SELECT number FROM redlock WHERE resource = \(literal(key)) AND number > 0"]
        case .clock:
            ["SELECT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6))"]
        case .facts:
            facts(isMariaDB)
        case .clean(let place):
            clean(after: place)
        case .announceTaken, .announce, .subscribers, .subscribe, .unsubscribe:
            preconditionFailure("MariaDB tells nobody of a release")
        }
    }

    private static let remaining = "CEIL(TIMESTAMPDIFF(MICROSECOND, UTC_TIMESTAMP(6), expires) / 1000)"

    /// Without quotes and backslashes, so that no setting changes its meaning.
    private static func literal(_ bytes: [UInt8]) -> String {
        var text = [UInt8]("x'".utf8)
        text.reserveCapacity(2 * bytes.count + 3)
        for byte in bytes {
            for digit in [byte >> 4, byte & 15] { text.append(digit < 10 ? 0x30 + digit : 0x57 + digit) }
        }
        return String(decoding: text, as: UTF8.self) + "'"
    }

    private static func end(_ milliseconds: Int64) -> String {
        "UTC_TIMESTAMP(6) + INTERVAL \(milliseconds * 1_000) MICROSECOND"
    }

    private static func own(_ key: [UInt8], _ token: Token) -> String {
        "resource = \(literal(key)) AND token = '\(token)' AND expires > UTC_TIMESTAMP(6)"
    }

    /// A refusal locks no row. Otherwise contenders would have to wait for each other's commits, one after the other. So a row that
    /// another client is taking is left to it.
    ///
    /// A variable joins the statements: an UPDATE of a join can crash MariaDB 10.11.
    private static func take(_ key: String, _ token: String, _ end: String, _ label: String) -> [String] {
        [
            """
            SET @expired = (SELECT 1 FROM redlock WHERE resource = \(key) AND expires <= UTC_TIMESTAMP(6)
            FOR UPDATE SKIP LOCKED)
            """,
            // A key that was inserted in between is left as it is. The token is assigned first.
            """
            INSERT INTO redlock (resource, token, expires, holder) SELECT \(key), \(token), \(end), \(label) FROM DUAL
            WHERE @expired = 1 OR NOT EXISTS (SELECT 1 FROM redlock AS line WHERE resource = \(key))
            ON DUPLICATE KEY UPDATE token = IF(redlock.expires <= UTC_TIMESTAMP(6), VALUES(token), redlock.token),
            expires = IF(redlock.token = VALUES(token), VALUES(expires), redlock.expires),
            holder = IF(redlock.token = VALUES(token), VALUES(holder), redlock.holder)
            """,
        ]
    }

    /// For the columns, see ``SQLFacts``.
    ///
    /// The server counts its uptime in whole seconds, from a second that it keeps. A server that was told to stop replicating was a
    /// replica before.
    private static func facts(_ isMariaDB: Bool) -> [String] {
        let common = """
            SELECT (SELECT token FROM redlock WHERE resource = ''),
            CONCAT_WS(':', @@hostname, @@port, UNIX_TIMESTAMP() - uptime), uptime * 1000000, \(isReplica(isMariaDB)),
            @@innodb_flush_log_at_trx_commit IN (1, 3) AND CONCAT(@@innodb_doublewrite) NOT IN ('0', 'OFF', 'DETECT_ONLY')
            AND (NOT @@log_bin OR @@sync_binlog = 1), @@server_id
            """
        guard isMariaDB else {
            return [
                """
                \(common) FROM (SELECT CAST(VARIABLE_VALUE AS SIGNED) AS uptime FROM performance_schema.global_status
                WHERE VARIABLE_NAME = 'Uptime') AS status
                """,
                // Only SHOW has it. Its row is the name and the number.
                "SHOW GLOBAL STATUS WHERE Variable_name IN ('Com_replica_stop', 'Com_slave_stop') AND Value > 0",
            ]
        }
        return [
            """
            \(common), stopped > 0 FROM (SELECT CAST(SUM(IF(VARIABLE_NAME = 'UPTIME', VARIABLE_VALUE, 0)) AS SIGNED) AS uptime,
            SUM(IF(VARIABLE_NAME = 'SLAVES_RUNNING', VARIABLE_VALUE, 0)) AS replicating,
            SUM(IF(VARIABLE_NAME LIKE 'COM_%', VARIABLE_VALUE, 0)) AS stopped FROM information_schema.GLOBAL_STATUS
            WHERE VARIABLE_NAME IN ('UPTIME', 'SLAVES_RUNNING', 'COM_STOP_SLAVE', 'COM_STOP_ALL_SLAVES')) AS status
            """
        ]
    }

    /// MySQL tells only administrators whether it replicates, so there each server that is read-only counts as a replica.
    private static func isReplica(_ isMariaDB: Bool) -> String {
        guard isMariaDB else { return "@@read_only" }
        return """
            IF(CONCAT(@@read_only) IN ('0', 'OFF'), '0',
            IF(replicating > 0, '1', 'read_only is on; set it to off, or name the primary'))
            """
    }

    /// Deletes the expired keys of one page, and reads the last key of the page, as hexadecimal digits. A key stays for some
    /// seconds, because it is often taken again.
    private static func clean(after place: String) -> [String] {
        let place = place.filter { $0.isASCII && $0.isHexDigit }
        return [
            """
            SET @last = (SELECT MAX(resource) FROM
            (SELECT resource FROM redlock WHERE resource > x'\(place)' ORDER BY resource LIMIT 500) AS page)
            """,
            """
            DELETE FROM redlock WHERE resource > x'\(place)' AND resource <= @last
            AND number = 0 AND expires < UTC_TIMESTAMP(6) - INTERVAL 10 SECOND
            """,
            "SELECT HEX(@last)",
        ]
    }
}
#endif
