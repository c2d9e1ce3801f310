internal import RedlockCore

/// The SQL text for PostgreSQL. A new connection prepares all named statements, unless it goes through a pooler.
///
/// Other users of the database can create tables, functions and operators, and their code would run with the client's
/// permissions. So no name is resolved through the user's `search_path`: the table name is schema-qualified, and all
/// other names come from `pg_catalog`.
///
/// All times come from `clock_timestamp()`, because functions such as `now()` return the start time of the transaction.
struct PostgreSQLStatements {
    enum Name: String, CaseIterable {
        case take
        case extend
        case shorten
        case pass
        case raise
        case state
        case clear
        case free
        case join
        case leave
        case passTurn
        case ahead
        case waiters
        case places
        case together
        case write
        case holder
        case counter
        case clock
        case serverInfo
        case replaceMarker
        case limitCleaning
        case raiseMark
        case clean
    }

    let schema: String
    /// The schema-qualified table name. ``NodeAddress`` rejects schema names that would need escaping.
    let table: String
    /// Whether the server can run ``processWithControlData``.
    var hasControlData = true

    init(schema: String?) {
        self.schema = schema ?? "public"
        table = "\"\(self.schema)\".redlock"
    }

    func text(_ name: Name) -> String {
        switch name {
        case .take:
            // Lock the row only if its key has expired, and skip a row that another client is acquiring. If a refused
            // acquire locked the row too, competing clients would have to wait for each other's commits.
            """
            WITH found AS MATERIALIZED (SELECT \(location(of: "$1::bytea")) AS location
            WHERE NOT EXISTS (SELECT \(waiters(in: "$5::bytea", before: "$6::bytea")))),
            taken AS (
            UPDATE \(table) SET owner = $2::text, holder = $4::text, expires = \(end("$3::bigint"))
            FROM found WHERE \(isTakeable) RETURNING 1),
            made AS (
            INSERT INTO \(table) (resource, owner, expires, holder)
            SELECT $1, $2, \(end("$3")), $4 FROM found WHERE location IS NULL
            ON CONFLICT (resource) DO NOTHING RETURNING 1)
            SELECT \(tableType) FROM (TABLE taken UNION ALL TABLE made) granted
            """
        case .together:
            togetherText
        case .extend:
            changeOwn("expires = greatest(expires, \(end("$3::bigint")))") + "TABLE changed"
        case .shorten:
            changeOwn("expires = \(end("$3::bigint"))") + "TABLE changed"
        case .pass:
            changeOwn("owner = $3::text, holder = $4::text", if: "\(Self.lasts) AND (owner, holder) <> ($3, $4)")
                + "SELECT \(Self.notificationOfFollowers) FROM changed"
        case .raise:
            changeOwn("fencing_token = $3::bigint", if: "\(Self.lasts) AND \(highest) < $3") + "TABLE changed"
        case .state:
            """
            SELECT owner,
            least(ceil(extract(epoch FROM expires - clock_timestamp()) * 1000)::bigint, \(Self.changing)),
            \(highest)
            FROM \(table) WHERE \(isOfKey) AND expires > clock_timestamp()
            """
        case .clear:
            changeOwn(Self.freed, if: "true") + "TABLE changed"
        case .free:
            changeOwn(Self.freed) + "SELECT \(notificationOfOther) FROM changed"
        case .join:
            joinText
        case .leave:
            leaveText
        case .passTurn:
            passTurnText
        case .ahead:
            aheadText
        case .waiters:
            waitersText
        case .places:
            placesText
        case .write:
            """
            INSERT INTO \(table) AS stored (resource, owner, expires, holder)
            VALUES ($1::bytea, $2::text, \(end("$3::bigint")), $4::text)
            ON CONFLICT (resource) DO UPDATE SET owner = excluded.owner, expires = excluded.expires, holder = excluded.holder
            WHERE stored.owner < excluded.owner COLLATE "C" OR stored.expires <= clock_timestamp()
            """
        case .holder:
            """
            SELECT rtrim(owner || ' ' || holder), ceil(extract(epoch FROM expires - clock_timestamp()) * 1000)::bigint
            FROM \(table) WHERE \(isOfKey) AND expires > clock_timestamp()
            """
        case .counter:
            "SELECT fencing_token FROM \(table) WHERE \(isOfKey) AND fencing_token > 0"
        case .clock:
            "SELECT \(microseconds("clock_timestamp()"))"
        case .serverInfo:
            serverInfoText
        case .replaceMarker:
            "UPDATE \(table) SET holder = $1::text WHERE resource = '' AND holder = $2::text"
        case .limitCleaning:
            // The commit is asynchronous, because a clean-up need not be durable.
            """
            SELECT set_config('statement_timeout', '\(SQLStatement.cleaningMilliseconds)ms', true),
            set_config('synchronous_commit', 'off', true)
            """
        case .raiseMark:
            """
            WITH goal AS MATERIALIZED (SELECT least($1::bigint,
            (\(microseconds("clock_timestamp()")) - \(LowWaterMark.lag)) / \(LowWaterMark.step) * \(LowWaterMark.step)) AS horizon)
            UPDATE \(table) SET fencing_token = horizon FROM goal
            WHERE ctid = (SELECT ctid FROM \(table) WHERE \(isMarker) AND fencing_token < horizon FOR NO KEY UPDATE SKIP LOCKED)
            """
        case .clean:
            cleanText
        }
    }

    func end(_ milliseconds: String) -> String {
        "clock_timestamp() + \(milliseconds) * interval '1 ms'"
    }

    /// Returns a subquery for the physical location (`ctid`) of a key's row; null if the key has no row.
    ///
    /// This lookup is faster than `resource = key` while an old snapshot is open. The server then keeps every version
    /// of a row, and `resource = key` visits them all. This subquery scans the index backwards, and so usually finds
    /// the newest version first.
    ///
    /// The drawback: if another transaction moves the row concurrently, an update by location misses the row. An
    /// acquire is then retried. A holder's update looks up the row again by key.
    func location(of key: String) -> String {
        "(SELECT ctid FROM \(table) WHERE resource BETWEEN \(key) AND \(key) ORDER BY resource DESC LIMIT 1)"
    }

    /// A null of the table's row type, which ties a prepared acquire to this table.
    ///
    /// After a dump is restored, the name leads to a new table, which may lack locks. A prepared statement would follow
    /// the name silently, but it fails if its result changes type.
    private var tableType: String { "NULL::\(table)" }

    var isOfKey: String { "ctid = \(location(of: "$1::bytea"))" }
    private var isMarker: String { "ctid = \(location(of: "''"))" }
    static let lasts = "expires > clock_timestamp()"

    /// Returns a WITH clause that updates the row of key `$1` if the row has owner ID `$2` and matches `condition`. The
    /// subquery `changed` returns a row if the update succeeded.
    private func changeOwn(_ assignments: String, if condition: String = Self.lasts) -> String {
        let isOwn = "owner = $2::text AND \(condition)"
        return """
            WITH found AS (UPDATE \(table) SET \(assignments) WHERE \(isOwn) AND \(isOfKey) RETURNING 1),
            moved AS (UPDATE \(table) SET \(assignments) WHERE \(isOwn) AND resource = $1
            AND NOT EXISTS (TABLE found) AND EXISTS (SELECT FROM \(table) WHERE \(isOwn) AND \(isOfKey)) RETURNING 1),
            changed AS (TABLE found UNION ALL TABLE moved)

            """
    }

    /// A SQL condition that selects and locks the row at `location` if its key has expired.
    private var isTakeable: String {
        "ctid = (SELECT ctid FROM \(table) WHERE ctid = location AND expires <= clock_timestamp() FOR NO KEY UPDATE SKIP LOCKED)"
    }

    private static let freed = "owner = '', expires = 'epoch', holder = ''"

    /// `$5` and `$6` are the channel's name and number.
    private static let notificationOfFollowers = PostgreSQLChannel.notification(
        "SELECT '\(String(decoding: Channel.Message.leaderChanged.payload, as: UTF8.self))'::text", name: "$5",
        number: "$6")

    /// The batched form of ``Name/take`` and ``Name/free``, with arrays as parameters.
    ///
    /// The joins avoid comparing keys with `=`. With `=`, PostgreSQL could cache a full table scan as the query plan
    /// while the table is small, and keep using that plan after the table has grown.
    private var togetherText: String {
        let notification = PostgreSQLChannel.notification(
            messageAfterRelease(in: "queue"), name: "channel", number: "channel_number")
        return """
            WITH asked AS MATERIALIZED (
            SELECT *, convert_from(decode(digits, 'hex'), 'UTF8') AS label, \(location(of: "key")) AS location,
            ttl > 0 AND NOT EXISTS (SELECT \(waiters(in: "queue"))) AS may_take
            FROM unnest($1::bytea[], $2::text[], $3::bigint[], $4::text[], $5::text[], $6::bigint[], $7::bytea[])
            AS asked (key, ours, ttl, digits, channel, channel_number, queue)),
            taken AS (
            UPDATE \(table) SET owner = ours, holder = label, expires = \(end("ttl"))
            FROM asked WHERE may_take AND \(isTakeable) RETURNING resource, owner),
            made AS (
            INSERT INTO \(table) (resource, owner, expires, holder)
            SELECT key, ours, \(end("ttl")), label FROM asked WHERE may_take AND location IS NULL
            ON CONFLICT (resource) DO NOTHING RETURNING resource, owner),
            gone AS (UPDATE \(table) SET \(Self.freed) FROM asked WHERE ttl = 0 AND ctid = location
            AND owner = ours AND expires > clock_timestamp() RETURNING asked.*),
            missed AS MATERIALIZED (SELECT * FROM asked WHERE ttl = 0 AND key NOT IN (SELECT key FROM gone)
            AND ours = (SELECT owner FROM \(table) WHERE ctid = location)),
            moved AS (UPDATE \(table) SET \(Self.freed) FROM missed WHERE resource BETWEEN key AND key
            AND owner = ours AND expires > clock_timestamp() RETURNING missed.*)
            SELECT encode(resource, 'hex'), owner, \(tableType) FROM (TABLE taken UNION ALL TABLE made) granted
            UNION ALL SELECT encode(key, 'hex'), ours,
            CASE WHEN \(notification) = 0 THEN \(tableType) END
            FROM (TABLE gone UNION ALL TABLE moved) freed
            """
    }

    /// A SQL expression for the row's fencing counter. If the row has none, the value is the table's low-water mark,
    /// the substitute for deleted counters.
    private var highest: String {
        """
        CASE WHEN fencing_token > 0 THEN fencing_token
        ELSE coalesce((SELECT fencing_token FROM \(table) WHERE \(isMarker)), 0) END
        """
    }

    /// A SQL expression for the cap on a key's reported remaining time. The value is 5 ms while another transaction is
    /// changing the row, and null (no cap) otherwise.
    ///
    /// The change may be a release, and a waiter may have subscribed too late to be notified. The cap makes that waiter
    /// retry soon.
    ///
    /// The expression tests for a change as follows:
    ///
    /// - `xmax` holds the low 32 bits of the other transaction's ID.
    /// - If `xmax` equals `xmin`, only the row's own writer has locked the row, so no change is pending.
    /// - The other transaction may have finished since the row was read. So its ID is checked against the snapshot of
    ///   that read.
    ///
    /// Other programs can confuse the test with savepoints or shared row locks, which leave other values in `xmax`.
    /// That affects only the time of the next attempt.
    static let changing = """
        CASE WHEN xmax::text <> '0' AND xmax <> xmin AND NOT (
        SELECT txid_visible_in_snapshot(horizon + (redlock.xmax::text::bigint - horizon)::bit(32)::int, seen)
        FROM txid_current_snapshot() seen, txid_snapshot_xmax(seen) horizon) THEN 5 END
        """

    /// The queries of ``SQLStatement/heldCommits``. Sessions are visible only to their login role, so the first query
    /// undoes a `SET ROLE`, and the second restores it. Only statements on the lock table count: the server reports
    /// when a statement began, and the application's statements may run for long before they commit.
    static let heldCommits = [
        "SELECT set_config('role', 'none', true)",
        """
        SELECT EXISTS (SELECT FROM pg_stat_get_activity(NULL) WHERE current_setting('synchronous_commit') <> 'local'
        AND wait_event = 'SyncRep' AND query LIKE '%redlock%' AND query_start < clock_timestamp() - interval '3 s')::int,
        set_config('role', NULL, true)
        """,
    ]

    /// The query of ``SQLStatement/canReadStandbys``.
    static let canReadStandbys = """
        SELECT bool_and(has_function_privilege(name, 'EXECUTE'))::int FROM unnest(ARRAY['pg_stat_get_wal_senders()',
        'pg_stat_get_activity(int)', 'pg_get_replication_slots()', 'pg_current_wal_flush_lsn()']) name
        """

    /// The query of ``SQLStatement/standbys``.
    ///
    /// Every user can read the position of a replication slot, but only a monitoring role that of a standby without
    /// one. A backup program streams the log too, and reports no position until a file is full. It is known by its
    /// name, and to a monitoring role by replaying nothing. Only a server with a standby is asked for the end of its
    /// log, because Aurora may fail there.
    static let standbys = """
        SELECT pg_current_wal_flush_lsn() - '0/0', position - '0/0', name FROM (
        SELECT coalesce(sender.flush_lsn, slot.restart_lsn) AS position, coalesce(slot.slot_name, activity.application_name) AS name
        FROM pg_stat_get_wal_senders() sender CROSS JOIN pg_stat_get_activity(sender.pid) activity
        LEFT JOIN pg_get_replication_slots() slot ON slot.active_pid = sender.pid
        WHERE activity.datid IS NULL AND (sender.replay_lsn IS NOT NULL OR sender.state IS NULL AND activity.application_name
        NOT IN ('pg_receivewal', 'pg_basebackup', 'barman_receive_wal', 'barman_streaming_backup'))
        ORDER BY position LIMIT 1) slowest WHERE position IS NOT NULL
        """

    /// The advice that error messages give if the user lacks a permission.
    static let grant = "GRANT SELECT, INSERT, UPDATE, DELETE ON redlock TO the user"

    /// Sets a safe `search_path` for the database session, or for one transaction if `$1` is true. This statement must
    /// run first, because the user's `search_path` applies until then.
    static let searchPath = "SELECT pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', $1)"

    /// Reads the server's process ID, which is used to detect a pooler.
    static let process = "SELECT pg_catalog.pg_backend_pid()"

    /// ``process``, but fails on a server that cannot read its control file, as is reported of Aurora.
    static let processWithControlData =
        "\(process) FROM pg_catalog.pg_control_system(), pg_catalog.pg_control_recovery(), pg_catalog.pg_control_checkpoint()"

    /// Applies the settings that the statements rely on, overriding the user's defaults. If `$1` is true, the settings
    /// last for one transaction.
    ///
    /// - `lock_timeout` is only 100 ms, because a wait for a row delays all commands of this client.
    /// - `synchronous_commit` is raised from `off` to `local`, so that every commit waits for the disk. With `off`, a
    ///   crash could lose this client's locks, and other clients could not detect the loss.
    static let settings = """
        SELECT set_config('synchronous_commit', replace(current_setting('synchronous_commit'), 'off', 'local'), $1::bool),
        set_config('default_transaction_isolation', 'read committed', $1), set_config('lock_timeout', '100ms', $1),
        set_config('enable_seqscan', 'off', $1), set_config('enable_bitmapscan', 'off', $1), set_config('jit', 'off', $1),
        set_config('plan_cache_mode', 'force_generic_plan', $1)
        """

    /// Turns triggers off if the user is a superuser, for the database session or for one transaction.
    ///
    /// `GRANT ALL` lets a role add a trigger, which would run with this user's permissions. Only the table's owner can
    /// make a trigger fire despite this setting, and other users need a grant to change it. A trigger could
    /// call `SET ROLE`, so each user counts who can become a superuser that way.
    static func withoutTriggers(isLocal: Bool) -> String {
        """
        SELECT set_config('role', rolname, true), set_config('session_replication_role', 'replica', \(isLocal)),
        set_config('role', NULL, true) FROM pg_roles WHERE rolsuper AND pg_has_role(session_user, oid,
        CASE WHEN current_setting('server_version_num')::int < 160000 THEN 'MEMBER' ELSE 'SET' END) LIMIT 1
        """
    }

    /// A query that identifies the server and the table on which a transaction runs.
    var server: String {
        "SELECT extract(epoch FROM pg_postmaster_start_time()), current_database(), to_regclass('\(table)')::oid"
    }

    /// Sets short TCP keepalive times on the server, so that the server aborts the transactions of a client machine
    /// that has disappeared.
    static let keepAlive = """
        SELECT set_config('tcp_keepalives_idle', '5', false), set_config('tcp_keepalives_interval', '1', false),
        set_config('tcp_keepalives_count', '3', false)
        """

    /// The server info query. For its columns, see ``Handshake/init(serverInfo:holdsCommits:)``.
    ///
    /// The server's identity includes the timeline, which changes on a promotion, and the table's OID, which changes
    /// when the table is restored from a dump. Without the control file, the start time replaces the timeline, so a
    /// restart counts as a promotion.
    ///
    /// The position is the next transaction ID. Unlike the position in the log, every user of every service can read it.
    private var serverInfoText: String {
        let startTime = microseconds("pg_postmaster_start_time()")
        let (cluster, history) =
            hasControlData ? ("(pg_control_system()).system_identifier", Self.timeline) : ("0", startTime)
        return """
            SELECT CASE WHEN pg_is_in_recovery() THEN NULL
            WHEN current_setting('transaction_read_only')::bool
            THEN 'default_transaction_read_only is on; set it to off for this user'
            WHEN NOT (has_table_privilege(own.oid, 'INSERT') AND has_table_privilege(own.oid, 'UPDATE')
            AND has_table_privilege(own.oid, 'DELETE')) THEN 'a permission is missing; \(Self.grant)'
            WHEN line.owner IS NULL AND row_security_active(own.oid)
            THEN 'row security hides the locks from this user; ALTER TABLE redlock DISABLE ROW LEVEL SECURITY'
            WHEN own.relkind = 'p' OR EXISTS (SELECT FROM pg_inherits WHERE own.oid IN (inhparent, inhrelid))
            THEN 'the table is partitioned, is a partition or uses inheritance; detach it with ALTER TABLE (DETACH PARTITION or NO INHERIT)'
            WHEN own.relpersistence <> 'p' THEN 'a crash would empty the table; ALTER TABLE redlock SET LOGGED'
            WHEN NOT EXISTS (SELECT FROM pg_index WHERE indrelid = own.oid AND indisprimary AND indimmediate AND indnkeyatts = 1
            AND indkey[0] = (SELECT attnum FROM pg_attribute WHERE attrelid = own.oid AND attname = 'resource'))
            THEN '\(SQLServer.keyMissing)' END,
            (pg_is_in_recovery() OR EXISTS (SELECT FROM pg_subscription_rel JOIN pg_subscription feed
            ON feed.oid = srsubid WHERE srrelid = own.oid AND feed.subenabled))::int,
            line.owner, line.holder, \(microseconds("clock_timestamp()")),
            CASE WHEN NOT current_setting('fsync')::bool THEN 'fsync = on'
            WHEN NOT current_setting('full_page_writes')::bool THEN 'full_page_writes = on' END,
            concat_ws('.', \(cluster), (SELECT oid FROM pg_database WHERE datname = current_database()), own.oid,
            \(history)),
            concat_ws(':', \(cluster), current_setting('port'), \(startTime)), NULL,
            txid_snapshot_xmax(txid_current_snapshot()), NULL, NULL, NULL
            FROM pg_class own LEFT JOIN \(table) line ON line.\(isMarker)
            WHERE own.oid = '\(table)'::regclass
            """
    }

    /// A SQL expression for the current timeline, a number that PostgreSQL increases on each promotion. The value comes
    /// from the control file, because managed servers may deny access to the WAL functions. A new timeline is in
    /// `min_recovery_end_timeline` until the next checkpoint, and in `timeline_id` afterwards.
    private static let timeline =
        "greatest((pg_control_recovery()).min_recovery_end_timeline, (pg_control_checkpoint()).timeline_id)"

    /// A query for the cluster's system identifier, the timeline and the server's start time.
    var lineage: String {
        "SELECT system_identifier, \(Self.timeline), \(microseconds("pg_postmaster_start_time()")) FROM pg_control_system()"
    }

    private func microseconds(_ time: String) -> String { "(extract(epoch FROM \(time)) * 1000000)::bigint" }

    /// The clean-up statement. An expired row is kept for 10 s, because a waiting client often acquires the same key
    /// and reuses the row. Rows that another transaction has locked are skipped.
    private var cleanText: String {
        """
        WITH page AS MATERIALIZED (
        SELECT resource, ctid AS location FROM \(table) WHERE resource > decode($1::text, 'hex')
        ORDER BY resource LIMIT \(SQLStatement.pageRows)),
        gone AS (DELETE FROM \(table) WHERE ctid = ANY (ARRAY (
        SELECT ctid FROM \(table) WHERE ctid = ANY (ARRAY (SELECT location FROM page))
        AND fencing_token <= least($2::bigint, coalesce((SELECT fencing_token FROM \(table)
        WHERE \(isMarker) AND fencing_token BETWEEN 0 AND \(LowWaterMark.highest)), 0))
        AND expires < clock_timestamp() - interval '10 s' FOR UPDATE SKIP LOCKED)))
        SELECT encode(resource, 'hex') FROM page ORDER BY resource OFFSET \(SQLStatement.pageRows - 1)
        """
    }

    /// The statements that create the table. Roles must be granted access separately.
    var creation: String {
        """
        CREATE TABLE \(table) (
            resource bytea PRIMARY KEY,
            owner text NOT NULL,
            expires timestamptz NOT NULL,
            fencing_token bigint NOT NULL DEFAULT 0,
            holder text NOT NULL DEFAULT ''
        ) WITH (fillfactor = 50);
        INSERT INTO \(table) (resource, owner, expires) VALUES ('', '\(TableVersion.current)', 'epoch');
        """
    }
}
