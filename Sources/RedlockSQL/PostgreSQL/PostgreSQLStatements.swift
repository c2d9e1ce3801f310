internal import RedlockCore

/// The statements for PostgreSQL. All are prepared when a connection is made, unless it leads through a pooler.
///
/// Other users of the database can create tables, functions and operators, and their code would run with the client's permissions.
/// So nothing is searched for: the table is named with its schema, and all other names are those of `pg_catalog`.
///
/// Times are those of `clock_timestamp()`: other functions return the start of the transaction.
struct PostgreSQLStatements {
    enum Name: String, CaseIterable {
        case checkOwner
        case take
        case extend
        case shorten
        case raise
        case state
        case clear
        case free
        case together
        case write
        case holder
        case number
        case clock
        case serverInfo
        case replaceMarker
        case limitCleaning
        case clean
    }

    /// The table with its schema. ``NodeAddress`` accepts no schema that needs an escape.
    let table: String

    init(schema: String?) { table = "\"\(schema ?? "public")\".redlock" }

    func text(_ name: Name) -> String {
        switch name {
        case .checkOwner:
            PostgreSQLTrust.check(of: table)
        case .take:
            // A refusal locks no row. Otherwise contenders would have to wait for each other's commits, one after the other. So a row
            // that another client is taking is left to it.
            """
            WITH found AS MATERIALIZED (SELECT \(location(of: "$1::bytea")) AS location),
            taken AS (
            UPDATE \(table) SET token = $2::text, holder = $4::text, expires = \(end("$3::bigint"))
            FROM found WHERE \(isTakeable) RETURNING 1),
            made AS (
            INSERT INTO \(table) (resource, token, expires, holder)
            SELECT $1, $2, \(end("$3")), $4 FROM found WHERE location IS NULL
            ON CONFLICT (resource) DO NOTHING RETURNING 1)
            TABLE taken UNION ALL TABLE made
            """
        case .together:
            togetherText
        case .extend:
            changeOwn("expires = greatest(expires, \(end("$3::bigint")))") + "TABLE changed"
        case .shorten:
            changeOwn("expires = \(end("$3::bigint"))") + "TABLE changed"
        case .raise:
            changeOwn("number = $3::bigint", if: "\(Self.lasts) AND \(highest) < $3") + "TABLE changed"
        case .state:
            """
            SELECT token,
            least(ceil(extract(epoch FROM expires - clock_timestamp()) * 1000)::bigint, \(Self.changing)),
            \(highest)
            FROM \(table) WHERE \(isOfKey) AND expires > clock_timestamp()
            """
        case .clear:
            changeOwn(Self.freed, if: "true") + "TABLE changed"
        case .free:
            changeOwn(Self.freed) + "SELECT \(PostgreSQLChannel.notification(name: "$3", number: "$4")) FROM changed"
        case .write:
            """
            INSERT INTO \(table) AS stored (resource, token, expires, holder)
            VALUES ($1::bytea, $2::text, \(end("$3::bigint")), $4::text)
            ON CONFLICT (resource) DO UPDATE SET token = excluded.token, expires = excluded.expires, holder = excluded.holder
            WHERE stored.token < excluded.token COLLATE "C" OR stored.expires <= clock_timestamp()
            """
        case .holder:
            """
            SELECT rtrim(token || ' ' || holder), ceil(extract(epoch FROM expires - clock_timestamp()) * 1000)::bigint
            FROM \(table) WHERE \(isOfKey) AND expires > clock_timestamp()
            """
        case .number:
            "SELECT number FROM \(table) WHERE \(isOfKey) AND number > 0"
        case .clock:
            "SELECT \(microseconds("clock_timestamp()"))"
        case .serverInfo:
            serverInfoText
        case .replaceMarker:
            "UPDATE \(table) SET holder = $1::text WHERE resource = '' AND holder = $2::text"
        case .limitCleaning:
            "SELECT set_config('statement_timeout', '\(Cleaning.longestMilliseconds)ms', true)"
        case .clean:
            cleanText
        }
    }

    private func end(_ milliseconds: String) -> String {
        "clock_timestamp() + \(milliseconds) * interval '1 ms'"
    }

    /// Where the row of a key is; null if it has none.
    ///
    /// While an old snapshot is open, the server keeps every version of a row, and `resource = key` visits all of them. This reads
    /// the index backwards, so it begins at the end of the table, where the newest usually is. But a change by location misses a
    /// row that another transaction moves meanwhile. An acquire is then repeated, and the holder's changes look again by key.
    private func location(of key: String) -> String {
        "(SELECT ctid FROM \(table) WHERE resource BETWEEN \(key) AND \(key) ORDER BY resource DESC LIMIT 1)"
    }

    private var isOfKey: String { "ctid = \(location(of: "$1::bytea"))" }
    private var isMarker: String { "ctid = \(location(of: "''"))" }
    private static let lasts = "expires > clock_timestamp()"

    /// Begins a statement that changes the row of the key `$1` if it has the owner ID `$2`. Then `changed` has a row.
    private func changeOwn(_ assignments: String, if condition: String = Self.lasts) -> String {
        let isOwn = "token = $2::text AND \(condition)"
        return """
            WITH found AS (UPDATE \(table) SET \(assignments) WHERE \(isOwn) AND \(isOfKey) RETURNING 1),
            moved AS (UPDATE \(table) SET \(assignments) WHERE \(isOwn) AND resource = $1
            AND NOT EXISTS (TABLE found) AND EXISTS (SELECT FROM \(table) WHERE \(isOwn) AND \(isOfKey)) RETURNING 1),
            changed AS (TABLE found UNION ALL TABLE moved)

            """
    }

    /// Locks the row at `location` if its key has expired.
    private var isTakeable: String {
        "ctid = (SELECT ctid FROM \(table) WHERE ctid = location AND expires <= clock_timestamp() FOR NO KEY UPDATE SKIP LOCKED)"
    }

    private static let freed = "token = '', expires = 'epoch'"

    /// ``take`` and ``free`` for arrays. No join has an equality of keys, because a plan that was made for a small table would
    /// then read the whole table.
    private var togetherText: String {
        """
        WITH asked AS MATERIALIZED (
        SELECT *, convert_from(decode(digits, 'hex'), 'UTF8') AS label, \(location(of: "key")) AS location
        FROM unnest($1::bytea[], $2::text[], $3::bigint[], $4::text[], $5::text[], $6::bigint[])
        AS asked (key, ours, ttl, digits, channel, channel_number)),
        taken AS (
        UPDATE \(table) SET token = ours, holder = label, expires = \(end("ttl"))
        FROM asked WHERE ttl > 0 AND \(isTakeable) RETURNING resource, token),
        made AS (
        INSERT INTO \(table) (resource, token, expires, holder)
        SELECT key, ours, \(end("ttl")), label FROM asked WHERE ttl > 0 AND location IS NULL
        ON CONFLICT (resource) DO NOTHING RETURNING resource, token),
        gone AS (UPDATE \(table) SET \(Self.freed) FROM asked WHERE ttl = 0 AND ctid = location
        AND token = ours AND expires > clock_timestamp() RETURNING asked.*),
        missed AS MATERIALIZED (SELECT * FROM asked WHERE ttl = 0 AND key NOT IN (SELECT key FROM gone)
        AND ours = (SELECT token FROM \(table) WHERE ctid = location)),
        moved AS (UPDATE \(table) SET \(Self.freed) FROM missed WHERE resource BETWEEN key AND key
        AND token = ours AND expires > clock_timestamp() RETURNING missed.*)
        SELECT encode(resource, 'hex'), token, 0 FROM (TABLE taken UNION ALL TABLE made) granted
        UNION ALL SELECT encode(key, 'hex'), ours, \(PostgreSQLChannel.notification(name: "channel", number: "channel_number"))
        FROM (TABLE gone UNION ALL TABLE moved) freed
        """
    }

    /// The fencing counter of a row, or the low-water mark if it has none.
    private var highest: String {
        """
        CASE WHEN number > 0 THEN number
        ELSE coalesce((SELECT number FROM \(table) WHERE \(isMarker)), 0) END
        """
    }

    /// Null, or a few milliseconds if another transaction is changing the row. That may be the release, which was announced before
    /// this client could receive it. So the client is to ask again soon.
    ///
    /// The snapshot decides, because the row is from there: the other transaction may have ended since. `xmax` has the low 32 bits
    /// of its number, and equals `xmin` if only the row's writer locked it. Savepoints and shared row locks, which only other
    /// programs use, leave other numbers there; they change no more than the time of the next attempt.
    private static let changing = """
        CASE WHEN xmax::text <> '0' AND xmax <> xmin AND NOT (
        SELECT txid_visible_in_snapshot(horizon + (redlock.xmax::text::bigint - horizon)::bit(32)::int, seen)
        FROM txid_current_snapshot() seen, txid_snapshot_xmax(seen) horizon) THEN 5 END
        """

    /// What to do if the user lacks a permission.
    static let grant = "GRANT SELECT, INSERT, UPDATE, DELETE ON redlock TO the user"

    /// The first statement of a session, or of a transaction if `$1` is true. Until it has run, the user's `search_path` applies.
    static let searchPath = "SELECT pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', $1)"

    /// Reads the process of the server, which shows whether there is a pooler.
    static let process = "SELECT pg_catalog.pg_backend_pid()"

    /// Sets what the statements rely on, whatever the settings of the user are. If `$1` is true, it
    /// lasts for one transaction.
    ///
    /// A transaction that waits for a row keeps all commands of this client waiting, so it gives up after the usual node timeout.
    /// A commit always waits for the disk: clients could not know which users' grants a crash has lost.
    static let settings = """
        SELECT set_config('synchronous_commit', replace(current_setting('synchronous_commit'), 'off', 'local'), $1::bool),
        set_config('default_transaction_isolation', 'read committed', $1), set_config('lock_timeout', '100ms', $1),
        set_config('enable_seqscan', 'off', $1), set_config('enable_bitmapscan', 'off', $1), set_config('jit', 'off', $1),
        set_config('plan_cache_mode', 'force_generic_plan', $1)
        """

    /// Names the server and the table of a transaction.
    var server: String {
        "SELECT extract(epoch FROM pg_postmaster_start_time()), current_database(), to_regclass('\(table)')::oid"
    }

    /// Ends the transactions of a machine that is gone.
    static let keepAlive = """
        SELECT set_config('tcp_keepalives_idle', '5', false), set_config('tcp_keepalives_interval', '1', false),
        set_config('tcp_keepalives_count', '3', false)
        """

    /// For the columns, see ``Handshake/init(facts:)``.
    ///
    /// A promotion begins a new timeline, and a table that is restored from a dump has a new OID.
    private var serverInfoText: String {
        """
        SELECT CASE WHEN pg_is_in_recovery() THEN NULL
        WHEN current_setting('transaction_read_only')::bool
        THEN '\(Self.readOnly)'
        WHEN NOT (has_table_privilege(own.oid, 'INSERT') AND has_table_privilege(own.oid, 'UPDATE')
        AND has_table_privilege(own.oid, 'DELETE')) THEN 'a permission is missing; \(Self.grant)'
        WHEN row_security_active(own.oid) THEN 'row security may hide locks; ALTER TABLE redlock DISABLE ROW LEVEL SECURITY'
        WHEN own.relkind = 'p' OR EXISTS (SELECT FROM pg_inherits WHERE own.oid IN (inhparent, inhrelid))
        THEN 'the table is partitioned or is a partition; drop it, and run redlock init'
        WHEN own.relpersistence <> 'p' THEN 'a crash would empty the table; ALTER TABLE redlock SET LOGGED'
        WHEN NOT EXISTS (SELECT FROM pg_index WHERE indrelid = own.oid AND indisprimary AND indimmediate AND indnkeyatts = 1
        AND indkey[0] = (SELECT attnum FROM pg_attribute WHERE attrelid = own.oid AND attname = 'resource'))
        THEN '\(SQLServer.keyMissing)' END,
        (pg_is_in_recovery() OR EXISTS (SELECT FROM pg_subscription_rel JOIN pg_subscription feed
        ON feed.oid = srsubid WHERE srrelid = own.oid AND feed.subenabled))::int,
        line.token, line.holder, \(microseconds("clock_timestamp()")),
        \(identityColumns(table: "own.oid")),
        (SELECT count(*) FROM pg_stat_replication WHERE application_name <> 'pg_basebackup')
        FROM pg_control_system(), pg_class own LEFT JOIN \(table) line ON line.\(isMarker)
        WHERE own.oid = '\(table)'::regclass
        """
    }

    /// The facts that a confirmation needs, in the same columns. It does not read the table, so it needs no check of ``PostgreSQLTrust``.
    var identity: String {
        """
        SELECT CASE WHEN NOT pg_is_in_recovery() AND current_setting('transaction_read_only')::bool THEN '\(Self.readOnly)' END,
        pg_is_in_recovery()::int, '\(SQLServer.tableVersion)', NULL, NULL,
        \(identityColumns(table: "to_regclass('\(table)')::oid")), NULL FROM pg_control_system()
        """
    }

    private static let readOnly = "default_transaction_read_only is on; set it to off for this user"

    /// Columns 6 to 9 of the facts.
    private func identityColumns(table oid: String) -> String {
        """
        (current_setting('fsync')::bool AND current_setting('full_page_writes')::bool)::int,
        concat_ws('.', system_identifier, (SELECT oid FROM pg_database WHERE datname = current_database()), \(oid),
        \(Self.timeline)),
        concat_ws(':', system_identifier, current_setting('port'), \(microseconds("pg_postmaster_start_time()"))), NULL
        """
    }

    /// Managed servers may refuse the functions for the WAL. The control file has a new timeline in one field until the next checkpoint,
    /// and then in another.
    private static let timeline =
        "greatest((pg_control_recovery()).min_recovery_end_timeline, (pg_control_checkpoint()).timeline_id)"

    /// The cluster, its timeline, and the start of the server's process.
    var lineage: String {
        "SELECT system_identifier, \(Self.timeline), \(microseconds("pg_postmaster_start_time()")) FROM pg_control_system()"
    }

    private func microseconds(_ time: String) -> String { "(extract(epoch FROM \(time)) * 1000000)::bigint" }

    /// An expired key stays for some seconds, because a waiter often takes it. A row that another transaction has locked is left alone. The
    /// commit need not be on the disk before others go on.
    private var cleanText: String {
        """
        WITH page AS MATERIALIZED (
        SELECT resource, ctid AS location FROM \(table) WHERE resource > decode($1::text, 'hex')
        ORDER BY resource LIMIT \(Cleaning.pageRows)),
        gone AS (DELETE FROM \(table) WHERE ctid = ANY (ARRAY (
        SELECT ctid FROM \(table) WHERE ctid = ANY (ARRAY (SELECT location FROM page))
        AND number = 0 AND expires < clock_timestamp() - interval '10 s' FOR UPDATE SKIP LOCKED)))
        SELECT encode(resource, 'hex'), set_config('synchronous_commit', 'off', true) FROM page ORDER BY resource DESC LIMIT 1
        """
    }

    /// See ``BlockingTable/forgetCounters(upTo:prefix:after:isDry:)``.
    func forgetCounters(upTo horizon: Int64, prefix: [UInt8], after cursor: String, isDry: Bool) -> String {
        let page = "resource > decode('\(cursor.filter(\.isHexDigit))', 'hex')"
        let counters = """
            FROM \(table) WHERE \(page) AND resource <= (TABLE last) AND number > 0
            AND substring(resource FOR \(prefix.count)) = decode('\(prefix.hexadecimal)', 'hex')
            """
        let old = "SELECT resource \(counters) AND number <= \(horizon) AND expires < clock_timestamp()"
        // The low-water mark is read again, because a pooler may have chosen another server since it was raised.
        let deletion = """
            DELETE FROM \(table) WHERE resource = ANY (ARRAY (
            \(old) AND number <= (SELECT number FROM \(table) WHERE resource = '') FOR UPDATE SKIP LOCKED)) RETURNING 1
            """
        return """
            WITH last AS (SELECT resource FROM (SELECT resource FROM \(table) WHERE \(page)
            ORDER BY resource LIMIT \(Cleaning.pageRows)) page ORDER BY resource DESC LIMIT 1),
            old AS (\(isDry ? old : deletion))
            SELECT (SELECT count(*) \(counters)), count(*), encode((TABLE last), 'hex') FROM old
            """
    }

    /// Makes the table. Roles need permission to use it.
    var creation: String {
        """
        CREATE TABLE \(table) (
            resource bytea PRIMARY KEY,
            token text NOT NULL,
            expires timestamptz NOT NULL,
            number bigint NOT NULL DEFAULT 0,
            holder text NOT NULL DEFAULT ''
        ) WITH (fillfactor = 50);
        INSERT INTO \(table) (resource, token, expires) VALUES ('', '\(SQLServer.tableVersion)', 'epoch');
        """
    }
}
