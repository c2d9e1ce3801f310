internal import RedlockCore

/// The statements for PostgreSQL. All are prepared when a connection is made.
///
/// Times are those of `clock_timestamp()`: other functions return the start of the transaction.
enum PostgreSQLStatements: String, CaseIterable {
    case take
    case extend
    case shorten
    case raise
    case state
    case free
    case announceTaken
    case announce
    case holder
    case number
    case subscribers
    case clock
    case facts
    case clean
    case noteSubscriber
    case forgetSubscriber

    var text: String {
        switch self {
        case .take:
            // A refusal locks no row. Otherwise contenders would have to wait for each other's commits, one after the other. So a row
            // that another client is taking is left to it.
            """
            WITH taken AS (
            UPDATE redlock SET token = $2::text, holder = $4::text, expires = clock_timestamp() + $3::bigint * interval '1 ms'
            WHERE resource = (SELECT resource FROM redlock WHERE resource = $1::bytea AND expires <= clock_timestamp()
            FOR NO KEY UPDATE SKIP LOCKED) RETURNING 1),
            made AS (
            INSERT INTO redlock (resource, token, expires, holder)
            SELECT $1, $2, clock_timestamp() + $3 * interval '1 ms', $4
            WHERE NOT EXISTS (SELECT FROM redlock WHERE resource = $1)
            ON CONFLICT DO NOTHING RETURNING 1)
            SELECT FROM taken UNION ALL SELECT FROM made
            """
        case .extend:
            """
            UPDATE redlock SET expires = greatest(expires, clock_timestamp() + $3::bigint * interval '1 ms')
            WHERE resource = $1 AND token = $2 AND expires > clock_timestamp()
            """
        case .shorten:
            """
            UPDATE redlock SET expires = clock_timestamp() + $3::bigint * interval '1 ms'
            WHERE resource = $1 AND token = $2 AND expires > clock_timestamp()
            """
        case .raise:
            """
            UPDATE redlock SET number = $3::bigint
            WHERE resource = $1 AND token = $2 AND expires > clock_timestamp() AND \(Self.highest) < $3
            """
        case .state:
            """
            SELECT (token = $2)::int,
            least(ceil(extract(epoch FROM expires - clock_timestamp()) * 1000)::bigint, \(Self.changing)),
            \(Self.highest)
            FROM redlock WHERE resource = $1 AND expires > clock_timestamp()
            """
        case .free:
            """
            WITH gone AS (
            UPDATE redlock SET token = '', expires = 'epoch'
            WHERE resource = $1 AND token = $2 AND expires > clock_timestamp() RETURNING 1)
            SELECT CASE WHEN $3 = '' THEN 0 ELSE \(Self.told) END FROM gone
            """
        case .announceTaken:
            "SELECT \(Self.told) FROM redlock WHERE resource = $1 AND token = $2"
        case .announce:
            "SELECT \(Self.told) WHERE $1::bytea IS NOT NULL AND $2::text IS NOT NULL"
        case .holder:
            """
            SELECT rtrim(token || ' ' || holder), ceil(extract(epoch FROM expires - clock_timestamp()) * 1000)::bigint
            FROM redlock WHERE resource = $1 AND expires > clock_timestamp()
            """
        case .number:
            "SELECT number FROM redlock WHERE resource = $1 AND number > 0"
        case .subscribers:
            "SELECT \(Self.subscribed("$1::bigint"))"
        case .clock:
            "SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint"
        case .facts:
            Self.factsText
        case .clean:
            Self.cleanText
        case .noteSubscriber:
            "SELECT pg_advisory_lock_shared($1::bigint)"
        case .forgetSubscriber:
            "SELECT pg_advisory_unlock_shared($1::bigint)"
        }
    }

    /// The fencing number of a row, or the floor if it has none.
    private static let highest = """
        CASE WHEN number > 0 THEN number
        ELSE coalesce((SELECT number FROM redlock WHERE resource = ''), 0) END
        """

    /// Null, or a few milliseconds if another transaction is changing the row. That may be the release, which was announced before
    /// this client could hear it. So the client is to ask again soon.
    ///
    /// The snapshot decides, because the row is from there: the other transaction may have ended since. `xmax` has the low 32 bits
    /// of its number, and equals `xmin` if only the row's writer locked it. Savepoints and shared row locks, which only other
    /// programs use, leave other numbers there; they change no more than the time of the next attempt.
    private static let changing = """
        CASE WHEN xmax::text <> '0' AND xmax <> xmin AND NOT (
        SELECT txid_visible_in_snapshot(horizon + (redlock.xmax::text::bigint - horizon)::bit(32)::int, seen)
        FROM txid_current_snapshot() seen, txid_snapshot_xmax(seen) horizon) THEN 5 END
        """

    /// The number of clients that are subscribed to the channel `$3`, after it was sent the message `$4`, if that is not empty.
    ///
    /// A client that is subscribed has a shared lock on the number `$5`. NOTIFY makes all commits of a server wait for each other,
    /// so it is used only if somebody is subscribed. That is asked by trying to get the lock, which is cheaper than counting.
    private static let told = """
        CASE WHEN pg_try_advisory_lock($5::bigint) THEN 0 * pg_advisory_unlock($5)::int
        ELSE \(subscribed("$5"))
        + CASE WHEN $4::text = '' THEN 0 ELSE length(pg_notify($3::text, $4)::text) END END
        """

    /// What to do if the user lacks a right.
    static let grant = "GRANT SELECT, INSERT, UPDATE, DELETE ON redlock TO the user"

    /// The number of shared locks on a number.
    private static func subscribed(_ number: String) -> String {
        """
        (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND mode = 'ShareLock' AND objsubid = 1
        AND classid = (\(number) >> 32 & 4294967295) AND objid = (\(number) & 4294967295))
        """
    }

    /// For the columns, see ``SQLFacts``.
    ///
    /// If a process of the server crashes, the others start anew, and the server's start time stays the same. But the statistics
    /// are reset.
    private static let factsText = """
        SELECT (SELECT token FROM redlock WHERE resource = ''),
        (SELECT system_identifier FROM pg_control_system())
        || '.' || (extract(epoch FROM pg_postmaster_start_time()) * 1000000)::bigint
        || '.' || coalesce((extract(epoch FROM stats_reset) * 1000000)::bigint, 0),
        (extract(epoch FROM clock_timestamp() - greatest(pg_postmaster_start_time(), stats_reset)) * 1000000)::bigint,
        CASE WHEN pg_is_in_recovery() THEN '1' WHEN current_setting('transaction_read_only')::bool
        THEN 'default_transaction_read_only is on; set it to off for this user'
        WHEN NOT (has_table_privilege('redlock', 'INSERT') AND has_table_privilege('redlock', 'UPDATE')
        AND has_table_privilege('redlock', 'DELETE')) THEN 'a right is missing; \(Self.grant)' ELSE '0' END,
        (current_setting('fsync')::bool AND current_setting('full_page_writes')::bool
        AND current_setting('synchronous_commit') <> 'off'
        AND (SELECT relpersistence = 'p' FROM pg_class WHERE oid = 'redlock'::regclass))::int,
        (SELECT timeline_id FROM pg_control_checkpoint()), (pg_last_wal_receive_lsn() IS NOT NULL)::int
        FROM pg_stat_bgwriter
        """

    /// A key stays for some seconds, because it is often taken again. A row that another transaction has locked is left alone. The
    /// commit need not be on the disk before others go on.
    private static let cleanText = """
        WITH page AS MATERIALIZED (
        SELECT resource, number, expires FROM redlock WHERE resource > $1::text::bytea ORDER BY resource LIMIT 500),
        expired AS MATERIALIZED (
        SELECT resource FROM redlock
        WHERE resource IN (
        SELECT resource FROM page WHERE number = 0 AND expires < clock_timestamp() - interval '10 s')
        AND number = 0 AND expires < clock_timestamp() - interval '10 s' FOR UPDATE SKIP LOCKED),
        gone AS (DELETE FROM redlock WHERE resource IN (SELECT resource FROM expired))
        SELECT resource::text, set_config('synchronous_commit', 'off', true) FROM page ORDER BY resource DESC LIMIT 1
        """

    /// Raises the floor and deletes the numbers up to it, in one transaction. Reads how many.
    static func forgetNumbers(
        upTo cutoff: Int64, age: Nanoseconds, prefix: [UInt8], isDry: Bool
    ) -> String {
        // The time of `now()` is the same in the whole statement, so no deleted number is above the floor.
        let horizon = "least(\(cutoff), (extract(epoch FROM now()) * 1000000)::bigint - \(age.count / 1_000))"
        let digits = prefix.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
        let old = """
            resource <> '' AND number BETWEEN 1 AND \(horizon) AND expires < clock_timestamp()
            AND substring(resource FOR \(prefix.count)) = '\\x\(digits)'::bytea
            """
        if isDry { return "SELECT count(*) FROM redlock WHERE \(old)" }
        return """
            WITH floor AS (UPDATE redlock SET number = greatest(number, \(horizon)) WHERE resource = ''),
            forgotten AS (DELETE FROM redlock WHERE \(old) RETURNING 1) SELECT count(*) FROM forgotten
            """
    }

    /// Makes the table. Roles need the right to use it.
    static let table = """
        CREATE TABLE redlock (
            resource bytea PRIMARY KEY,
            token text NOT NULL,
            expires timestamptz NOT NULL,
            number bigint NOT NULL DEFAULT 0,
            holder text NOT NULL DEFAULT ''
        ) WITH (fillfactor = 50);
        INSERT INTO redlock (resource, token, expires) VALUES ('', '\(SQLServer.tableVersion)', 'epoch');
        """
}

/// A statement as it is sent: prepared, with its parameters, or as text.
enum PostgreSQLCall {
    enum Parameter {
        case text(String)
        case bytes([UInt8])
    }

    case prepared(PostgreSQLStatements, [Parameter])
    case text(String)
}

extension SQLStatement {
    /// The calls for this statement. The result of the last one is that of the statement.
    var postgreSQLCalls: [PostgreSQLCall] {
        func own(_ statement: PostgreSQLStatements, _ key: [UInt8], _ token: Token, _ number: Int64) -> [PostgreSQLCall]
        {
            [.prepared(statement, [.bytes(key), .text(token.description), .text(String(number))])]
        }
        func told(
            _ statement: PostgreSQLStatements, _ key: [UInt8], _ token: String, channel: String?, _ message: [UInt8]
        ) -> [PostgreSQLCall] {
            let message = String(decoding: message, as: UTF8.self)
            let parameters: [PostgreSQLCall.Parameter] = [
                .bytes(key), .text(token), .text(channel ?? ""), .text(message),
                .text(String(PostgreSQLChannel(key).number)),
            ]
            return [.prepared(statement, parameters)]
        }
        switch self {
        case .take(let key, let token, let milliseconds, let label):
            let parameters: [PostgreSQLCall.Parameter] = [
                .bytes(key), .text(token.description), .text(String(milliseconds)), .text(label),
            ]
            return [.prepared(.take, parameters)]
        case .extend(let key, let token, let milliseconds): return own(.extend, key, token, milliseconds)
        case .shorten(let key, let token, let milliseconds): return own(.shorten, key, token, milliseconds)
        case .raise(let key, let token, let number): return own(.raise, key, token, number)
        case .state(let key, let token):
            return [.prepared(.state, [.bytes(key), .text(token.description)])]
        case .free(let key, let token, let notice):
            let name = PostgreSQLChannel(key).name
            let token = token.description
            return switch notice {
            case .nothing: told(.free, key, token, channel: nil, [])
            case .count: told(.free, key, token, channel: name, [])
            case .message(let message): told(.free, key, token, channel: name, message)
            }
        case .announceTaken(let key, let token, let message):
            return told(.announceTaken, key, token.description, channel: PostgreSQLChannel(key).name, message)
        case .announce(let key, let message):
            return told(.announce, key, "", channel: PostgreSQLChannel(key).name, message)
        case .holder(let key): return [.prepared(.holder, [.bytes(key)])]
        case .number(let key): return [.prepared(.number, [.bytes(key)])]
        case .subscribers(let key):
            return [.prepared(.subscribers, [.text(String(PostgreSQLChannel(key).number))])]
        case .clock: return [.prepared(.clock, [])]
        case .facts: return [.prepared(.facts, [])]
        case .clean(let place): return [.prepared(.clean, [.text(place)])]
        case .subscribe(let key):
            let channel = PostgreSQLChannel(key)
            return [
                .text("LISTEN \"\(channel.name)\""), .prepared(.noteSubscriber, [.text(String(channel.number))]),
            ]
        case .unsubscribe(let key):
            let channel = PostgreSQLChannel(key)
            return [
                .text("UNLISTEN \"\(channel.name)\""), .prepared(.forgetSubscriber, [.text(String(channel.number))]),
            ]
        }
    }
}

/// The channel on which clients hear what becomes of a key. A name has 63 bytes at most, so it is made from a hash (FNV-1a). If two
/// keys share a channel, a client asks for its lock too early, and no more.
package struct PostgreSQLChannel {
    package let number: Int64

    package init(_ key: [UInt8]) {
        var hash: UInt64 = 0xcbf2_9ce4_8422_2325
        for byte in key { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01b3 }
        number = Int64(bitPattern: hash)
    }

    var name: String { "redlock:" + String(UInt64(bitPattern: number), radix: 16) }
}
