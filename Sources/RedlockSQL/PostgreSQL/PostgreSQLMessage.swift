#if PostgreSQL
internal import CRedlockPostgreSQL
internal import RedlockPlatform
internal import RedlockCore

/// What errors of PostgreSQL and of libpq mean for a lock.
enum PostgreSQLMessage {
    /// Why a connection was not made, or ended. The text is libpq's, with codes: `FATAL:  28P01: password authentication …`.
    static func outage(_ text: String) -> DialFailure {
        let line = text.split(whereSeparator: \.isNewline).first.map(String.init) ?? "the connection was lost"
        guard let mark = ["FATAL:  ", "ERROR:  "].compactMap({ line.firstRange(of: $0)?.upperBound }).first else {
            if mismatches.contains(where: line.contains) { return DialFailure(line.excerpt(), kind: .denied) }
            return DialFailure(line.excerpt(), kind: text.contains("Connection refused") ? .refused : .unreachable)
        }
        let code = line[mark...].prefix(5)
        let reason = "PostgreSQL: " + line[mark...].dropFirst(7).excerpt()
        switch code {
        // Starting, recovering or shutting down: it serves nobody.
        case "57P03": return DialFailure(reason, kind: .notReady)
        case "57P01", "57P02": return DialFailure(reason, kind: .unreachable)
        case "28000", "28P01", "3D000", "42501": return DialFailure(reason, kind: .denied)
        default: return DialFailure(reason, kind: .turnedAway)
        }
    }

    /// How libpq, which has no codes for them, reports settings that do not fit the server.
    private static let mismatches = ["fe_sendauth", "does not support SSL", "certificate", "channel binding"]

    static func failure(_ result: OpaquePointer, statement: Int?) -> SQLFailure {
        func field(_ code: Character) -> String {
            let text = unsafe libpq.PQresultErrorField(result, Int32(code.asciiValue!))
            return unsafe text.map { unsafe String(cString: $0) } ?? ""
        }
        return failure(code: field("C"), message: field("M"), statement: statement)
    }

    static func failure(code: String, message: String, statement: Int?) -> SQLFailure {
        let text = "\(message.excerpt()) (\(code.excerpt(5)))"
        func failure(_ scope: SQLFailure.Scope, _ text: String, _ kind: NodeError.Kind = .other) -> SQLFailure {
            SQLFailure(scope: scope, statement: statement, reason: text, kind: kind)
        }
        switch code {
        // A deadlock; a conflict of transactions.
        case "40P01", "40001": return failure(.transient, "PostgreSQL: \(text)")
        case "55P03":
            return failure(.briefWait, "PostgreSQL: \(SQLServer.locked) (\(code))")
        case "22012": return failure(.server, "PostgreSQL: \(PostgreSQLTrust.refusal)", .denied)
        case "25006": return failure(.server, "PostgreSQL: \(text)", .replica)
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
        case "42703": return failure(.server, "PostgreSQL: \(text); the table redlock has an incompatible format")
        default:
            let isOfStatement = code.hasPrefix("22") || code.hasPrefix("23")
            return failure(isOfStatement ? .statement : .server, "PostgreSQL: \(text)")
        }
    }
}
#endif
