#if PostgreSQL
internal import CRedlockPostgreSQL
internal import RedlockPlatform
internal import RedlockText
internal import RedlockCore

/// Maps errors from PostgreSQL and libpq to Redlock's kinds of failure.
enum PostgreSQLMessage {
    /// Classifies the error of a failed or lost connection. `text` is libpq's verbose message, such as
    /// `FATAL:  28P01: password authentication …`. It has an entry for each address that libpq has tried, and one that
    /// has reached a server says the most.
    static func outage(_ text: String) -> DialFailure {
        let lines = text.split(whereSeparator: \.isNewline).map(String.init)
        let ofServer = lines.first { line in (severities + mismatches).contains(where: line.contains) }
        let line = ofServer ?? lines.first ?? "the connection was lost"
        guard let mark = severities.compactMap({ line.firstRange(of: $0)?.upperBound }).first else {
            if mismatches.contains(where: line.contains) { return DialFailure(line.excerpt(), kind: .denied) }
            return DialFailure(line.excerpt(), kind: text.contains("Connection refused") ? .refused : .unreachable)
        }
        let code = line[mark...].prefix(5)
        let reason = "PostgreSQL: " + line[mark...].dropFirst(7).excerpt()
        switch code {
        // The server is starting, recovering or shutting down, and rejects all clients.
        case "57P03": return DialFailure(reason, kind: .notReady)
        case "57P01", "57P02": return DialFailure(reason, kind: .unreachable)
        case "28000", "28P01", "3D000", "42501": return DialFailure(reason, kind: .denied)
        default: return DialFailure(reason, kind: .turnedAway)
        }
    }

    /// Returns the failure for a server that is too old, by its `server_version_num`; nil for others. Before version
    /// 14, an ordinary user cannot find out whether the table is a logical replica.
    static func refusal(ofVersion version: Int32) -> DialFailure? {
        guard (1..<140_000).contains(version) else { return nil }
        return DialFailure(
            "this is PostgreSQL \(version / 10_000); upgrade it to PostgreSQL 14 or later", kind: .turnedAway)
    }

    private static let severities = ["FATAL:  ", "ERROR:  "]

    /// Phrases in libpq's messages which show that the client's settings do not match the server. These errors have no
    /// SQLSTATE code.
    private static let mismatches = ["fe_sendauth", "does not support SSL", "certificate", "channel binding"]

    static func failure(_ result: OpaquePointer, statement: Int?) -> SQLFailure {
        func field(_ code: Character) -> String {
            let text = unsafe libpq.PQresultErrorField(result, Int32(code.asciiValue!))
            return unsafe text.map { unsafe String(cString: $0) } ?? ""
        }
        // Class 42 is a name that is unknown or not permitted. With a context ("W"), it was used inside a trigger.
        if field("C").hasPrefix("42"), !field("W").isEmpty {
            let advice =
                "a trigger on the table redlock has failed; remove the trigger, or give its function its own search_path"
            return SQLFailure(scope: .server, reason: "PostgreSQL: \(field("M").excerpt()); \(advice)")
        }
        return failure(code: field("C"), message: field("M"), statement: statement)
    }

    static func failure(code: String, message: String, statement: Int?) -> SQLFailure {
        let text = "\(message.excerpt()) (\(code.excerpt(5)))"
        func failure(_ scope: SQLFailure.Scope, _ text: String, _ kind: NodeError.Kind = .other) -> SQLFailure {
            SQLFailure(scope: scope, statement: statement, reason: text, kind: kind)
        }
        switch code {
        // A deadlock (40P01) or a serialization failure (40001).
        case "40P01", "40001": return failure(.transient, "PostgreSQL: \(text)")
        case "55P03":
            return failure(.briefWait, "PostgreSQL: \(SQLServer.locked) (\(code))")
        case "25006": return failure(.server, "PostgreSQL: \(text)", .replica)
        case "42501" where message.hasPrefix("must be owner"):
            return failure(.server, "PostgreSQL: \(text); run `redlock init` as the role that owns the table", .denied)
        case "42501":
            let grant =
                message.contains("pg_")
                ? "GRANT EXECUTE on the function to the user"
                : message.contains("schema")
                    ? "GRANT USAGE on the schema to the user, and CREATE for `redlock init`"
                    : PostgreSQLStatements.grant
            return failure(.server, "PostgreSQL: \(text); \(grant)", .denied)
        case "42P01": return failure(.server, "PostgreSQL: \(text); create the table with `redlock init`", .denied)
        case "3F000": return failure(.server, "PostgreSQL: \(text); create it with CREATE SCHEMA", .denied)
        case "42P10": return failure(.server, "PostgreSQL: \(SQLServer.keyMissing)")
        case "42703": return failure(.server, TableVersion.problem(withMissingColumn: "PostgreSQL: \(text)"))
        default:
            let isOfStatement = code.hasPrefix("22") || code.hasPrefix("23")
            return failure(isOfStatement ? .statement : .server, "PostgreSQL: \(text)")
        }
    }
}
#endif
