#if MySQL
internal import RedlockCore

/// The SQL text for MariaDB and MySQL. The statements use only behavior that the manuals of both servers document.
///
/// All times come from `UTC_TIMESTAMP(6)`, because `NOW()` is local time. `UTC_TIMESTAMP` returns the start time of the
/// statement, so a key's TTL is already running while the statement waits for a row lock. That is safe, because the
/// client counts the TTL from an even earlier time: when it sent the command.
enum MySQLStatements {
    /// The session settings, which override the user's defaults.
    ///
    /// A wait for a row lock or a table lock (during a backup, for example) delays all commands of this client. So
    /// these waits are limited to 1 s, the shortest timeout that the server allows. `group_concat_max_len` has room for
    /// the queues of a full batch; see ``checkQueues(of:)``.
    static let settings = [
        "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED",
        """
        SET SESSION sql_mode = 'STRICT_ALL_TABLES', SESSION innodb_lock_wait_timeout = 1,
        SESSION lock_wait_timeout = 1, SESSION completion_type = 'NO_CHAIN', SESSION autocommit = 1,
        SESSION sql_select_limit = 1000000, SESSION sql_big_selects = 1, SESSION sql_safe_updates = 0,
        SESSION group_concat_max_len = 8192, SESSION time_zone = '+00:00'
        """,
    ]

    /// Statements that change nothing, but fail if the user lacks a permission, the table is missing, or the
    /// server is too old. Its version would not tell, because a proxy announces its own. They name only the column
    /// `owner`, so a missing column means an older ``TableVersion``.
    static let permissions = [
        "EXPLAIN SELECT 1 FROM DUAL WHERE FALSE FOR UPDATE SKIP LOCKED",
        "EXPLAIN UPDATE redlock SET owner = owner WHERE FALSE", "EXPLAIN DELETE FROM redlock WHERE FALSE",
        "EXPLAIN INSERT INTO redlock SELECT * FROM redlock WHERE FALSE",
    ]

    /// A query that identifies the server on which a transaction runs.
    ///
    /// The query also checks that the table has its primary index. Without that index, two clients could each insert a
    /// row for the same lock. `FORCE INDEX` fails if the index is missing. After this query, nobody can drop the index
    /// until the commit.
    static let server =
        "SELECT @@hostname, @@port, @@server_id, (SELECT 1 FROM redlock FORCE INDEX (PRIMARY) WHERE FALSE)"

    /// ``server``, followed by the table's creation time. A grant must not count if a dump has been restored since the
    /// handshake. The time is slow to read, so other transactions do without it.
    static let serverAndTable = "\(server), (SELECT create_time FROM information_schema.tables \(isOurTable))"
    private static let isOurTable = "WHERE table_schema = DATABASE() AND table_name = 'redlock'"

    /// A query that returns two rows of two columns if commits need a semi-synchronous replica, and none is connected.
    static let lacksReplica = """
        SHOW GLOBAL STATUS WHERE CONCAT(Variable_name, Value) RLIKE '^Rpl_semi_sync_(master|source)_(statusON|clients0)$'
        """

    /// The advice that error messages give if the user lacks a permission.
    static let grant = "GRANT SELECT, INSERT, UPDATE, DELETE ON redlock TO the user"

    /// The statements that create the table. Users must be granted access separately.
    static let table = """
        CREATE TABLE redlock (
            resource VARBINARY(1024) NOT NULL PRIMARY KEY,
            owner VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
            expires DATETIME(6) NOT NULL,
            fencing_token BIGINT NOT NULL DEFAULT 0,
            \(holderColumn)
        ) ENGINE = InnoDB ROW_FORMAT = DYNAMIC;
        INSERT INTO redlock (resource, owner, expires) VALUES ('', '\(TableVersion.current)', '1970-01-01');
        """

    static let holderColumn =
        "holder VARCHAR(\(Limits.valueBytes)) CHARACTER SET ascii COLLATE ascii_bin NOT NULL DEFAULT ''"

    static let clock = "SELECT \(microseconds("UTC_TIMESTAMP(6)"))"

    /// Returns the SQL texts that implement a statement. Their results are merged into one ``SQLResult``: the rows are
    /// concatenated, and the counts of changed rows are added.
    static func texts(for statement: SQLStatement, isMariaDB: Bool) -> [String] {
        switch statement {
        case .acquire(let key, let ownerID, let milliseconds, let label, let isContended, let place):
            acquire(
                literal(key), values: "'\(ownerID)', \(end(milliseconds)), \(literal(label.utf8))",
                isContended: isContended, place: place)
                + ["SELECT 1 FROM redlock WHERE \(own(key, ownerID: ownerID))"]
        case .together(let changes):
            together(changes)
        case .extend(let key, let ownerID, let milliseconds):
            ["UPDATE redlock SET expires = GREATEST(expires, \(end(milliseconds))) WHERE \(own(key, ownerID: ownerID))"]
        case .shorten(let key, let ownerID, let milliseconds):
            ["UPDATE redlock SET expires = \(end(milliseconds)) WHERE \(own(key, ownerID: ownerID))"]
        case .pass(let key, let ownerID, let next, let label):
            [
                "UPDATE redlock SET owner = '\(next)', holder = \(literal(label.utf8)) WHERE \(own(key, ownerID: ownerID))"
            ]
        case .raise(let key, let ownerID, let token, let followsAcquire):
            // If the key has no fencing counter, use the low-water mark (in the row with the empty key). Read that row
            // through a derived table, because a subquery cannot read the table that is being updated.
            [
                """
                UPDATE redlock SET fencing_token = \(token) WHERE \(followsAcquire ? "NOT @blocked" : "TRUE")
                AND \(own(key, ownerID: ownerID)) AND IF(fencing_token > 0, fencing_token, COALESCE(
                (SELECT fencing_token FROM (SELECT fencing_token FROM redlock WHERE resource = '') AS line), 0)) < \(token)
                """
            ]
        case .state(let key):
            [
                """
                SELECT owner, \(remaining),
                IF(fencing_token > 0, fencing_token, COALESCE((SELECT fencing_token FROM redlock WHERE resource = ''), 0))
                FROM redlock WHERE resource = \(literal(key)) AND expires > UTC_TIMESTAMP(6)
                """
            ]
        case .clear(let key, let ownerID):
            ["\(freeing) WHERE resource = \(literal(key)) AND owner = '\(ownerID)'"]
        case .free(let place, let ownerID):
            // Release the lock with an UPDATE, because a DELETE would deadlock with clients that insert the same key.
            ["\(freeing) WHERE \(own(place.key, ownerID: ownerID))"]
        case .join(let place, let ownerID, let label, let ifHolding):
            join(place, ownerID: ownerID, label: label, ifHolding: ifHolding)
        case .leave(let place, let ownerID):
            leave(place, ownerID: ownerID)
        case .ahead(let place):
            [ahead(of: place)]
        case .waiters(let place):
            [firstWaiters(before: place)]
        case .places(let places, let label):
            read(places, renewingAs: label)
        case .passTurn:
            // The waiters poll.
            []
        case .write(let key, let value, let milliseconds):
            [
                "\(insert) VALUES (\(literal(key)), '', '1970-01-01', '') ON DUPLICATE KEY UPDATE owner = owner",
                """
                UPDATE redlock SET owner = '\(value.paddedVersion)', expires = \(end(milliseconds)), holder = \(literal(value.text.utf8))
                WHERE resource = \(literal(key)) AND (owner < '\(value.paddedVersion)' OR expires <= UTC_TIMESTAMP(6))
                """,
            ]
        case .holder(let key):
            [
                """
                SELECT RTRIM(CONCAT(owner, ' ', holder)), \(remaining)
                FROM redlock WHERE resource = \(literal(key)) AND expires > UTC_TIMESTAMP(6)
                """
            ]
        case .counter(let key):
            ["SELECT fencing_token FROM redlock WHERE resource = \(literal(key)) AND fencing_token > 0"]
        case .clock:
            [clock]
        case .serverInfo:
            serverInfo(isMariaDB: isMariaDB)
        case .canReadStandbys, .standbys:
            // No user can read the position of a replica here.
            ["SELECT 1 FROM DUAL WHERE FALSE"]
        case .heldCommits:
            ["SELECT 1 FROM information_schema.processlist WHERE state LIKE 'Waiting for semi-sync ACK%' AND time >= 3"]
        case .replaceMarker(let text, let earlier):
            [replaceMarker(earlier, by: text, isMariaDB: isMariaDB)]
        case .clean(let cursor, let horizon):
            clean(after: cursor, horizon: horizon).map { limited($0, isMariaDB: isMariaDB) } + [
                "SELECT HEX(IF(@rows = \(SQLStatement.pageRows), @last, NULL))"
            ]
        case .subscribe, .unsubscribe:
            preconditionFailure("MariaDB has no channels")
        }
    }

    private static let remaining = "CEIL(TIMESTAMPDIFF(MICROSECOND, UTC_TIMESTAMP(6), expires) / 1000)"

    /// Returns a hexadecimal literal. Such a literal needs no escaping, so no server setting can change its meaning.
    static func literal(_ bytes: some Sequence<UInt8>) -> String { "x'\(bytes.hexadecimal)'" }

    private static func microseconds(_ time: String) -> String { "TIMESTAMPDIFF(MICROSECOND, '1970-01-01', \(time))" }

    static func end(_ milliseconds: Int64) -> String {
        "UTC_TIMESTAMP(6) + INTERVAL \(milliseconds * 1_000) MICROSECOND"
    }

    static func own(_ key: [UInt8], ownerID: OwnerID) -> String {
        "resource = \(literal(key)) AND owner = '\(ownerID)' AND expires > UTC_TIMESTAMP(6)"
    }

    /// Returns the SQL that reads (hexadecimal key, owner ID, 0) for each of these keys that is held.
    static func holders(of keys: [[UInt8]]) -> [String] {
        let list = keys.map(literal).joined(separator: ",")
        let text =
            "SELECT LOWER(HEX(resource)), owner, 0 FROM redlock WHERE resource IN (\(list)) AND expires > UTC_TIMESTAMP(6)"
        return keys.isEmpty ? [] : [text]
    }

    private static let freeing = "UPDATE redlock SET owner = '', expires = '1970-01-01', holder = ''"
    private static let insert = "INSERT INTO redlock (resource, owner, expires, holder)"

    /// The clause that overwrites an existing row, unless another owner ID holds the key. The column `owner` must be
    /// assigned first, because the other two assignments test its new value.
    private static let update = """
        ON DUPLICATE KEY UPDATE owner = IF(redlock.expires <= UTC_TIMESTAMP(6), VALUES(owner), redlock.owner),
        expires = IF(redlock.owner = VALUES(owner), VALUES(expires), redlock.expires),
        holder = IF(redlock.owner = VALUES(owner), VALUES(holder), redlock.holder)
        """

    /// Returns the SQL for several acquires and releases in one INSERT. A release is written as an acquire that expired
    /// in 1970. An acquire with a waiter ahead is left out.
    ///
    /// A release has succeeded if its owner ID held the key before the INSERT. An acquire has succeeded if its owner ID
    /// holds the key after the INSERT.
    private static func together(_ changes: [SQLChange]) -> [String] {
        let rows = changes.map {
            "SELECT \(literal($0.key)), '\($0.ownerID)', \($0.milliseconds), \(literal($0.label.utf8)), \(literal($0.isAcquire ? $0.place.queue : []))"
        }
        // The first row only names the columns.
        let change = """
            \(insert) SELECT name, ours, IF(ttl > 0, UTC_TIMESTAMP(6) + INTERVAL ttl * 1000 MICROSECOND, '1970-01-01'), label
            FROM (SELECT x'' AS name, '' AS ours, 0 AS ttl, x'' AS label, x'' AS queue FROM DUAL WHERE FALSE
            UNION ALL \(rows.joined(separator: " UNION ALL "))) AS asked WHERE ttl = 0 OR LOCATE(queue, @queued) = 0 \(update)
            """
        let acquires = changes.filter(\.isAcquire).map(\.place)
        return holders(of: changes.filter { !$0.isAcquire }.map(\.key))
            + (acquires.isEmpty ? [] : [checkQueues(of: acquires)]) + [change] + holders(of: acquires.map(\.key))
    }

    /// Returns the SQL for an acquire, in one of two forms:
    ///
    /// - Without `isContended`: a single statement, which locks the row even if another client holds the key.
    /// - With `isContended`: statements that skip a row that another client is acquiring. For a waiter, they lock no
    ///   row of a held key, which would stay locked until its queue entry is committed.
    ///
    /// - Parameter values: The SQL expressions for the owner ID, the expiry and the holder's label.
    private static func acquire(_ key: String, values: String, isContended: Bool, place: SQLPlace?) -> [String] {
        let isAhead = place.map { Self.isAhead(of: [$0]) } ?? "FALSE"
        let table = "redlock AS line FORCE INDEX (PRIMARY)"
        guard isContended else {
            return [
                "\(insert) SELECT \(key), \(values) FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM \(table) WHERE \(isAhead)) \(update)"
            ]
        }
        // A repair needs no check, whose `SELECT INTO` would count as a changed row.
        let check =
            "SELECT COUNT(*) INTO @blocked FROM \(table) WHERE resource = \(key) AND expires > UTC_TIMESTAMP(6) OR \(isAhead)"
        // Use a variable for the expired row, because an UPDATE with a join can crash MariaDB 10.11.
        return [
            place == nil ? "SET @blocked = 0" : check,
            """
            SET @expired = (SELECT 1 FROM redlock WHERE NOT @blocked AND resource = \(key) AND expires <= UTC_TIMESTAMP(6)
            FOR UPDATE SKIP LOCKED)
            """,
            """
            \(insert) SELECT \(key), \(values) FROM DUAL
            WHERE @expired = 1 OR NOT @blocked AND NOT EXISTS (SELECT 1 FROM \(table) WHERE resource = \(key)) \(update)
            """,
        ]
    }

    /// The values of `expires` in the version row; see ``MarkerWriter``.
    private static let ownID = "TIMESTAMP '1970-01-01 00:00:00' + INTERVAL @@server_id MICROSECOND"
    private static let noID = "'1970-01-01'"
    private static let sharedID = "'1970-01-02'"

    private static let wasMadeWritable = """
        EXISTS (SELECT 1 FROM information_schema.system_variables
        WHERE variable_name = 'READ_ONLY' AND global_value_origin = 'SQL')
        """

    private static func replaceMarker(_ earlier: String, by text: String, isMariaDB: Bool) -> String {
        let isFirstServer = [nil, DataLossMarker(text)?.incarnation].contains(DataLossMarker(earlier)?.incarnation)
        let writer = """
            , expires = IF(expires = \(ownID) OR expires = \(noID) AND \(isFirstServer) OR \(wasMadeWritable),
            \(ownID), \(sharedID))
            """
        return """
            UPDATE redlock SET holder = \(literal(text.utf8))\(isMariaDB ? writer : "")
            WHERE resource = '' AND holder = \(literal(earlier.utf8))
            """
    }

    /// Returns the server info query. For its columns, see ``Handshake/init(serverInfo:holdsCommits:)``. Notes on the
    /// columns:
    ///
    /// - The process identity includes the start time, `UNIX_TIMESTAMP() - uptime`. Both values count whole seconds, so
    ///   the difference is constant until a restart.
    /// - The server identity includes `server_id`, which always differs between a replica and its primary.
    /// - The position is the part of InnoDB's log that is on disk. The members of a Galera cluster each have their own.
    /// - A Galera member gets new files when it joins. So there, a table counts as new only for a minute, and not in
    ///   the member's first minute.
    /// - `Slaves_running` also counts named sources, and those that are unreachable. MySQL shows an ordinary user
    ///   nothing of the kind.
    private static func serverInfo(isMariaDB: Bool) -> [String] {
        let schema = isMariaDB ? "information_schema" : "performance_schema"
        // One second after 1970, because a time of zero means that a marker has no date.
        let longAgo = 1_000_000
        func status(_ nameTest: String) -> String {
            "CAST(CEIL(SUM(IF(VARIABLE_NAME \(nameTest), VARIABLE_VALUE, 0))) AS SIGNED)"
        }
        let text = """
            SELECT CASE
            WHEN galera <> '' AND (quorate = 0 OR EXISTS (SELECT 1 FROM \(schema).global_variables
            WHERE VARIABLE_NAME = 'WSREP_ON' AND VARIABLE_VALUE = 'OFF')) THEN 'the server is disconnected from its Galera cluster, or wsrep_on is off'
            WHEN NOT (SELECT engine FROM information_schema.tables \(isOurTable)) <=> 'InnoDB'
            THEN 'the table does not use InnoDB; ALTER TABLE redlock ENGINE = InnoDB'
            WHEN NOT (SELECT GROUP_CONCAT(column_name, COALESCE(sub_part, '')) FROM information_schema.statistics \(isOurTable)
            AND index_name = 'PRIMARY') <=> 'resource' THEN '\(SQLServer.keyMissing)' END,
            CONCAT(@@read_only) NOT IN ('0', 'OFF'), owner, holder, \(microseconds("UTC_TIMESTAMP(6)")),
            CASE WHEN @@innodb_flush_log_at_trx_commit NOT IN (1, 3) THEN 'innodb_flush_log_at_trx_commit = 1'
            WHEN CONCAT(@@innodb_doublewrite) IN ('0', 'OFF', 'DETECT_ONLY') THEN 'innodb_doublewrite = ON'
            WHEN @@log_bin AND @@sync_binlog <> 1 THEN 'sync_binlog = 1' END,
            CONCAT_WS(':', @@server_id, \(isMariaDB ? "" : "@@server_uuid, ")DATABASE()), CONCAT_WS(':', @@hostname, @@port, UNIX_TIMESTAMP() - uptime),
            NULLIF(galera, ''), IF(galera = '', lsn, NULL),
            (SELECT IF(galera = '' OR create_time > UTC_TIMESTAMP() - INTERVAL LEAST(uptime - 60, 60) SECOND,
            \(microseconds("create_time")), \(longAgo)) FROM information_schema.tables \(isOurTable)),
            CASE WHEN appliers = 0 THEN NULL WHEN \(isMariaDB ? wasMadeWritable : "TRUE") THEN NULL
            WHEN galera <> '' OR expires = \(noID) THEN '\(MarkerWriter.unknown.rawValue)'
            WHEN expires = \(ownID) THEN '\(MarkerWriter.thisServer.rawValue)' ELSE '\(MarkerWriter.otherServer.rawValue)' END,
            fencing_token
            FROM (SELECT \(status("= 'UPTIME'")) AS uptime, NULLIF(\(status("LIKE 'INNODB%'")), 0) AS lsn,
            \(status("= 'SLAVES_RUNNING'")) AS appliers,
            SUM(VARIABLE_VALUE = 'Primary') AS quorate,
            MAX(IF(VARIABLE_NAME LIKE 'WSREP%UUID', LEFT(VARIABLE_VALUE, 64), '')) AS galera
            FROM \(schema).global_status WHERE VARIABLE_NAME IN
            ('UPTIME', 'WSREP_CLUSTER_STATE_UUID', 'WSREP_CLUSTER_STATUS', 'INNODB_LSN_FLUSHED',
            'INNODB_REDO_LOG_FLUSHED_TO_DISK_LSN', 'SLAVES_RUNNING')) AS status
            LEFT JOIN redlock ON resource = ''
            """
        return [text]
    }

    /// Returns the SQL of a clean-up. An expired row is kept for 10 s, because a waiting client often acquires the same
    /// key and reuses the row. The low-water mark stays as it is while another client has locked its row.
    ///
    /// `@mark` is the stored mark, or 0 if it is implausible. `@raises` is 1 if this transaction raises the mark to
    /// `@horizon`. A counter is deleted only if the mark, as it is at the commit, has reached it.
    private static func clean(after cursor: String, horizon: Int64) -> [String] {
        let ofServer =
            "(\(microseconds("UTC_TIMESTAMP(6)")) - \(LowWaterMark.lag)) DIV \(LowWaterMark.step) * \(LowWaterMark.step)"
        let isPlausible = "fencing_token BETWEEN 0 AND \(LowWaterMark.highest)"
        return [
            """
            SELECT GREATEST(LEAST(\(horizon), \(ofServer)), 0), COALESCE(MAX(fencing_token), 0) INTO @horizon, @mark
            FROM redlock WHERE resource = '' AND \(isPlausible)
            """,
            """
            SET @raises = (SELECT 1 FROM redlock WHERE resource = IF(@mark < @horizon, '', NULL) AND fencing_token < @horizon
            FOR UPDATE SKIP LOCKED)
            """,
            "UPDATE redlock SET fencing_token = @horizon WHERE resource = IF(@raises, '', NULL)",
            findPage(after: cursor),
            deletePage(
                after: cursor,
                where: "fencing_token <= LEAST(@horizon, IF(@raises, @horizon, @mark)) "
                    + "AND expires < UTC_TIMESTAMP(6) - INTERVAL 10 SECOND"),
        ]
    }

    /// Returns the SQL that sets `@last` to the last key of the next page, and `@rows` to its length. The page starts
    /// after `cursor`, a key in hexadecimal.
    private static func findPage(after cursor: String) -> String {
        // Use SELECT INTO, not SET: a subquery in a SET would lock the rows that it reads, and deadlock with clients
        // that acquire those keys.
        """
        SELECT MAX(resource), COUNT(*) INTO @last, @rows FROM
        (SELECT resource FROM redlock WHERE \(follows(cursor)) ORDER BY resource LIMIT \(SQLStatement.pageRows)) AS page
        """
    }

    /// Limits a statement to half of the clean-up's timeout. MariaDB can limit any statement, but MySQL only a SELECT.
    private static func limited(_ text: String, isMariaDB: Bool) -> String {
        let milliseconds = SQLStatement.cleaningMilliseconds / 2
        if isMariaDB { return "SET STATEMENT max_statement_time = \(Double(milliseconds) / 1_000) FOR \(text)" }
        let select = "SELECT"
        return text.hasPrefix(select)
            ? "\(select) /*+ MAX_EXECUTION_TIME(\(milliseconds)) */\(text.dropFirst(select.count))" : text
    }

    private static func follows(_ cursor: String) -> String {
        "resource > x'\(cursor.filter { $0.isASCII && $0.isHexDigit })'"
    }

    private static func page(after cursor: String) -> String { "\(follows(cursor)) AND resource <= @last" }

    /// Returns the SQL that deletes the rows of the page that match `condition`.
    ///
    /// Rows that another transaction has locked are skipped. A plain DELETE would wait for every locked row in the
    /// page.
    private static func deletePage(after cursor: String, where condition: String) -> String {
        """
        DELETE line FROM (SELECT resource FROM redlock FORCE INDEX (PRIMARY) WHERE \(page(after: cursor)) AND \(condition)
        LIMIT \(SQLStatement.pageRows) FOR UPDATE SKIP LOCKED) AS ended
        STRAIGHT_JOIN redlock AS line FORCE INDEX (PRIMARY) ON line.resource = ended.resource
        """
    }
}
#endif
