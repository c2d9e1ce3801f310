#if MySQL
internal import RedlockCore

/// The statements for MariaDB and MySQL, as text. They keep to what the manuals of both describe.
///
/// Times are those of `UTC_TIMESTAMP(6)`, because `NOW()` is local time. It is the start of the statement, so a key that was waited
/// for lasts a little less long, but no less than from the moment it was asked for.
enum MySQLStatements {
    /// Settings of a session, whatever those of its user are. A transaction that waits for a row keeps all commands of this client
    /// waiting; the shortest limit for that is one second. The same holds for a table that a backup has locked.
    static let settings = [
        "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED",
        """
        SET SESSION sql_mode = 'STRICT_ALL_TABLES', SESSION innodb_lock_wait_timeout = 1,
        SESSION lock_wait_timeout = 1, SESSION completion_type = 'NO_CHAIN', SESSION autocommit = 1,
        SESSION sql_select_limit = 1000000, SESSION sql_big_selects = 1, SESSION sql_safe_updates = 0,
        SESSION group_concat_max_len = 1024
        """,
    ]

    /// They change nothing, and fail if the user lacks a permission or the table is missing.
    static let permissions = [
        "EXPLAIN UPDATE redlock SET token = token WHERE FALSE", "EXPLAIN DELETE FROM redlock WHERE FALSE",
        "EXPLAIN INSERT INTO redlock SELECT * FROM redlock WHERE FALSE",
    ]

    /// Names the server of a transaction. It fails if the table has lost its primary key since the last probe, and keeps the key
    /// there until the commit. Without the key, every acquire would insert a row of its own.
    static let server =
        "SELECT @@hostname, @@port, @@server_id, (SELECT 1 FROM redlock FORCE INDEX (PRIMARY) WHERE FALSE)"

    /// Sends the replicas a change, unless another client has just done so.
    ///
    /// The server finds out that a replica has left only when a second write to it fails. On an idle server, a promoted replica would stay
    /// in the count until a holder's second renewal, which is too late for a reclaim. Nothing reads the expiry of the version row.
    static let heartbeat = """
        UPDATE redlock SET expires = UTC_TIMESTAMP(6) - INTERVAL 1 DAY WHERE resource = ''
        AND NOT TIMESTAMPDIFF(MICROSECOND, expires, UTC_TIMESTAMP(6) - INTERVAL 1 DAY) BETWEEN 0 AND 400000
        """

    /// The servers differ in where they keep their status.
    struct Dialect: Hashable {
        var isMariaDB = true

    }

    /// What to do if the user lacks a permission.
    static let grant = "GRANT SELECT, INSERT, UPDATE, DELETE ON redlock TO the user"

    /// Makes the table. Users need permission to use it.
    static let table = """
        CREATE TABLE redlock (
            resource VARBINARY(1024) NOT NULL PRIMARY KEY,
            token VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
            expires DATETIME(6) NOT NULL,
            number BIGINT NOT NULL DEFAULT 0,
            holder VARCHAR(\(Limits.valueBytes)) CHARACTER SET ascii COLLATE ascii_bin NOT NULL DEFAULT ''
        ) ENGINE = InnoDB ROW_FORMAT = DYNAMIC;
        INSERT INTO redlock (resource, token, expires) VALUES ('', '\(SQLServer.tableVersion)', '1970-01-01');
        """

    static let clock = "SELECT \(microseconds("UTC_TIMESTAMP(6)"))"

    /// See ``BlockingTable/forgetCounters(upTo:prefix:after:isDry:)``.
    static func forgetCounters(upTo horizon: Int64, prefix: [UInt8], after cursor: String, isDry: Bool) -> [String] {
        let hasCounter = "number > 0 AND LEFT(resource, \(prefix.count)) = \(literal(prefix))"
        let isOld = "\(hasCounter) AND number <= \(horizon) AND expires < UTC_TIMESTAMP(6)"
        let count =
            "SELECT count(*), SUM(\(isOld)) INTO @numbers, @old FROM redlock WHERE \(page(after: cursor)) AND \(hasCounter)"
        return [findPage(after: cursor), count] + (isDry ? [] : [deletePage(after: cursor, where: isOld)])
            + ["SELECT @numbers, \(isDry ? "CAST(@old AS SIGNED)" : "ROW_COUNT()"), HEX(@last)"]
    }

    /// The texts for a statement. Its result has the columns of all rows, and the number of all rows that were changed.
    static func texts(for statement: SQLStatement, dialect: Dialect) -> [String] {
        switch statement {
        case .acquire(let key, let ownerID, let milliseconds, let label, let isContended):
            acquire(
                literal(key), values: values(ownerID, milliseconds: milliseconds, label: label),
                isContended: isContended)
                + ["SELECT 1 FROM redlock WHERE resource = \(literal(key)) AND token = '\(ownerID)'"]
        case .together(let changes):
            together(changes)
        case .extend(let key, let ownerID, let milliseconds):
            ["UPDATE redlock SET expires = GREATEST(expires, \(end(milliseconds))) WHERE \(own(key, ownerID: ownerID))"]
        case .shorten(let key, let ownerID, let milliseconds):
            ["UPDATE redlock SET expires = \(end(milliseconds)) WHERE \(own(key, ownerID: ownerID))"]
        case .raise(let key, let ownerID, let token):
            // A table that is being changed cannot be read, but a copy of its row can.
            [
                """
                UPDATE redlock SET number = \(token) WHERE \(own(key, ownerID: ownerID)) AND IF(number > 0, number, COALESCE(
                (SELECT number FROM (SELECT number FROM redlock WHERE resource = '') AS line), 0)) < \(token)
                """
            ]
        case .state(let key):
            [
                """
                SELECT token, \(remaining),
                IF(number > 0, number, COALESCE((SELECT number FROM redlock WHERE resource = ''), 0))
                FROM redlock WHERE resource = \(literal(key)) AND expires > UTC_TIMESTAMP(6)
                """
            ]
        case .clear(let key, let ownerID):
            ["\(freeing) WHERE resource = \(literal(key)) AND token = '\(ownerID)'"]
        case .free(let key, let ownerID):
            // A DELETE would cause deadlocks with clients that insert the same key.
            ["\(freeing) WHERE \(own(key, ownerID: ownerID))"]
        case .write(let key, let value, let milliseconds):
            [
                "\(insert) VALUES (\(literal(key)), '', '1970-01-01', '') ON DUPLICATE KEY UPDATE token = token",
                """
                UPDATE redlock SET token = '\(value.paddedVersion)', expires = \(end(milliseconds)), holder = \(literal(value.text.utf8))
                WHERE resource = \(literal(key)) AND (token < '\(value.paddedVersion)' OR expires <= UTC_TIMESTAMP(6))
                """,
            ]
        case .holder(let key):
            [
                """
                SELECT RTRIM(CONCAT(token, ' ', holder)), \(remaining)
                FROM redlock WHERE resource = \(literal(key)) AND expires > UTC_TIMESTAMP(6)
                """
            ]
        case .counter(let key):
            ["SELECT number FROM redlock WHERE resource = \(literal(key)) AND number > 0"]
        case .clock:
            [clock]
        case .serverInfo:
            serverInfo(dialect)
        case .replaceMarker(let text, let earlier):
            [
                "UPDATE redlock SET holder = \(literal(text.utf8)) WHERE resource = '' AND holder = \(literal(earlier.utf8))"
            ]
        case .clean(let cursor):
            // An expired key stays for some seconds, because a waiter often takes it.
            [
                findPage(after: cursor),
                deletePage(after: cursor, where: "number = 0 AND expires < UTC_TIMESTAMP(6) - INTERVAL 10 SECOND"),
            ].map { limited($0, dialect: dialect) } + ["SELECT HEX(@last)"]
        case .subscribe, .unsubscribe:
            preconditionFailure("MariaDB has no channels")
        }
    }

    private static let remaining = "CEIL(TIMESTAMPDIFF(MICROSECOND, UTC_TIMESTAMP(6), expires) / 1000)"

    /// Without quotes and backslashes, so that no setting changes its meaning.
    private static func literal(_ bytes: some Sequence<UInt8>) -> String { "x'\(bytes.hexadecimal)'" }

    private static func microseconds(_ time: String) -> String { "TIMESTAMPDIFF(MICROSECOND, '1970-01-01', \(time))" }

    private static func end(_ milliseconds: Int64) -> String {
        "UTC_TIMESTAMP(6) + INTERVAL \(milliseconds * 1_000) MICROSECOND"
    }

    private static func own(_ key: [UInt8], ownerID: OwnerID) -> String {
        "resource = \(literal(key)) AND token = '\(ownerID)' AND expires > UTC_TIMESTAMP(6)"
    }

    private static func values(_ ownerID: OwnerID, milliseconds: Int64, label: String) -> String {
        "'\(ownerID)', \(end(milliseconds)), \(literal(label.utf8))"
    }

    private static let freeing = "UPDATE redlock SET token = '', expires = '1970-01-01'"
    private static let insert = "INSERT INTO redlock (resource, token, expires, holder)"

    /// A key that another owner ID holds is left as it is. The owner ID is assigned first.
    private static let update = """
        ON DUPLICATE KEY UPDATE token = IF(redlock.expires <= UTC_TIMESTAMP(6), VALUES(token), redlock.token),
        expires = IF(redlock.token = VALUES(token), VALUES(expires), redlock.expires),
        holder = IF(redlock.token = VALUES(token), VALUES(holder), redlock.holder)
        """

    /// A release is an acquire that ended in 1970. It succeeds if its owner ID holds the key before, and an acquire if it does after.
    private static func together(_ changes: [SQLChange]) -> [String] {
        func holders(of changes: [SQLChange]) -> [String] {
            let keys = changes.map { literal($0.key) }.joined(separator: ",")
            let text = """
                SELECT LOWER(HEX(resource)), token, 0 FROM redlock WHERE resource IN (\(keys)) AND expires > UTC_TIMESTAMP(6)
                """
            return changes.isEmpty ? [] : [text]
        }
        let rows = changes.map {
            let rest =
                $0.isAcquire
                ? values($0.ownerID, milliseconds: $0.milliseconds, label: $0.label)
                : "'\($0.ownerID)', '1970-01-01', ''"
            return "(\(literal($0.key)), \(rest))"
        }
        let change = "\(insert) VALUES \(rows.joined(separator: ",")) \(update)"
        return holders(of: changes.filter { !$0.isAcquire }) + [change] + holders(of: changes.filter(\.isAcquire))
    }

    /// Without contention it is one statement, which locks the row even if it refuses. With contention, a row that another client
    /// is taking is left to that client.
    ///
    /// - Parameter values: The owner ID, the expiry and the holder.
    private static func acquire(_ key: String, values: String, isContended: Bool) -> [String] {
        guard isContended else { return ["\(insert) VALUES (\(key), \(values)) \(update)"] }
        // A variable joins the statements: an UPDATE of a join can crash MariaDB 10.11.
        return [
            """
            SET @expired = (SELECT 1 FROM redlock WHERE resource = \(key) AND expires <= UTC_TIMESTAMP(6)
            FOR UPDATE SKIP LOCKED)
            """,
            """
            \(insert) SELECT \(key), \(values) FROM DUAL
            WHERE @expired = 1 OR NOT EXISTS (SELECT 1 FROM redlock AS line WHERE resource = \(key)) \(update)
            """,
        ]
    }

    /// For the columns, see ``Handshake/init(facts:)``.
    ///
    /// The server counts its uptime in whole seconds, from a second that it keeps. A replica cannot have the `server_id` of its
    /// primary. It is known by `read_only` alone, because a server that replicates other databases is a valid node.
    /// MySQL shows its replicas only to users with the PROCESS privilege, so with a binary log, a count of zero says nothing.
    private static func serverInfo(_ dialect: Dialect) -> [String] {
        let isMariaDB = dialect.isMariaDB
        let schema = isMariaDB ? "information_schema" : "performance_schema"
        let table = "WHERE table_schema = DATABASE() AND table_name = 'redlock'"
        // Versions before 8.0.22 lack this table, and skip the comment.
        let senders =
            " /*!80022 + (SELECT COUNT(*) FROM performance_schema.processlist WHERE command LIKE 'Binlog Dump%') */"
        let text = """
            SELECT CASE
            WHEN galera <> '' AND (quorate = 0 OR EXISTS (SELECT 1 FROM \(schema).global_variables
            WHERE VARIABLE_NAME = 'WSREP_ON' AND VARIABLE_VALUE = 'OFF')) THEN 'the server is disconnected from its Galera cluster, or wsrep_on is off'
            WHEN NOT (SELECT engine FROM information_schema.tables \(table)) <=> 'InnoDB'
            THEN 'the table does not use InnoDB; ALTER TABLE redlock ENGINE = InnoDB'
            WHEN NOT (SELECT GROUP_CONCAT(column_name, COALESCE(sub_part, '')) FROM information_schema.statistics \(table)
            AND index_name = 'PRIMARY') <=> 'resource' THEN '\(SQLServer.keyMissing)' END,
            CONCAT(@@read_only) NOT IN ('0', 'OFF'), token, holder, \(microseconds("UTC_TIMESTAMP(6)")),
            @@innodb_flush_log_at_trx_commit IN (1, 3) AND CONCAT(@@innodb_doublewrite) NOT IN ('0', 'OFF', 'DETECT_ONLY')
            AND (NOT @@log_bin OR @@sync_binlog = 1),
            CONCAT_WS(':', @@server_id, \(isMariaDB ? "" : "@@server_uuid, ")DATABASE()), CONCAT_WS(':', @@hostname, @@port, UNIX_TIMESTAMP() - uptime),
            NULLIF(galera, ''), \(isMariaDB ? "replicas" : "IF(@@log_bin, NULLIF(0\(senders), 0), 0)")
            FROM (SELECT CAST(SUM(IF(VARIABLE_NAME = 'UPTIME', VARIABLE_VALUE, 0)) AS SIGNED) AS uptime,
            SUM(VARIABLE_VALUE = 'Primary') AS quorate, CAST(SUM(IF(VARIABLE_NAME = 'SLAVES_CONNECTED', VARIABLE_VALUE, 0)) AS SIGNED) AS replicas,
            MAX(IF(VARIABLE_NAME LIKE 'WSREP%UUID', LEFT(VARIABLE_VALUE, 64), '')) AS galera
            FROM \(schema).global_status WHERE VARIABLE_NAME IN
            ('UPTIME', 'WSREP_CLUSTER_STATE_UUID', 'WSREP_CLUSTER_STATUS', 'SLAVES_CONNECTED')) AS status
            LEFT JOIN redlock ON resource = ''
            """
        return [text]
    }

    /// Sets `@last` to the last key of the page after a key, which is given as hexadecimal digits.
    private static func findPage(after cursor: String) -> String {
        // The subquery of a SET would lock the rows that it reads, and cause deadlocks with clients that take them.
        """
        SELECT MAX(resource) INTO @last FROM
        (SELECT resource FROM redlock WHERE \(follows(cursor)) ORDER BY resource LIMIT \(Cleaning.pageRows)) AS page
        """
    }

    /// Gives a statement half of the time of a clean-up. MySQL can limit only a SELECT.
    private static func limited(_ text: String, dialect: Dialect) -> String {
        let milliseconds = Cleaning.longestMilliseconds / 2
        if dialect.isMariaDB { return "SET STATEMENT max_statement_time = \(Double(milliseconds) / 1_000) FOR \(text)" }
        let select = "SELECT"
        return text.hasPrefix(select)
            ? "\(select) /*+ MAX_EXECUTION_TIME(\(milliseconds)) */\(text.dropFirst(select.count))" : text
    }

    private static func follows(_ cursor: String) -> String {
        "resource > x'\(cursor.filter { $0.isASCII && $0.isHexDigit })'"
    }

    private static func page(after cursor: String) -> String { "\(follows(cursor)) AND resource <= @last" }

    /// Deletes the rows of the page that meet a condition.
    ///
    /// A row that another transaction has locked is left alone. A plain DELETE would wait for any such row of the page.
    private static func deletePage(after cursor: String, where condition: String) -> String {
        """
        DELETE line FROM (SELECT resource FROM redlock FORCE INDEX (PRIMARY) WHERE \(page(after: cursor)) AND \(condition)
        LIMIT \(Cleaning.pageRows) FOR UPDATE SKIP LOCKED) AS ended
        STRAIGHT_JOIN redlock AS line FORCE INDEX (PRIMARY) ON line.resource = ended.resource
        """
    }
}
#endif
