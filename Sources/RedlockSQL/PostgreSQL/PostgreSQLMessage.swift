#if PostgreSQL
internal import CRedlockPostgreSQL
internal import RedlockPlatform
internal import RedlockText
internal import RedlockCore

/// An error from PostgreSQL, with its mapping to Redlock's kinds of failure.
struct PostgreSQLMessage: Error {
    /// The SQLSTATE.
    let code: String
    let text: String
    /// Whether the error occurred inside a function.
    var hasContext = false

    /// Class 42 is a name that is unknown or not permitted. Our own statements call no function that could use one.
    var isOfTrigger: Bool { code.hasPrefix("42") && hasContext }

    /// Whether this is the code for a prepared statement whose result has changed its type.
    var isOfChangedResult: Bool { code == "0A000" }

    /// Whether the server cannot run a function for any user: it is not supported, or needs another setting.
    var isUnavailable: Bool { ["0A000", "55000", "42883"].contains(code) }
}

extension PostgreSQLMessage {
    init(_ result: OpaquePointer) {
        func field(_ code: Character) -> String {
            let text = unsafe libpq.PQresultErrorField(result, Int32(code.asciiValue!))
            return unsafe text.map { unsafe String(cString: $0) } ?? ""
        }
        self.init(code: field("C"), text: field("M"), hasContext: !field("W").isEmpty)
    }

    /// Finds the server's error in a line of libpq's verbose message: `…SEVERITY:  28P01: TEXT`. The severity and the
    /// text may be translated, but the punctuation never is.
    private init?(line: Substring) {
        let rests = line.ranges(of: ":  ").map { line[$0.upperBound...] }
        func beginsWithCode(_ rest: Substring) -> Bool {
            rest.prefix(5).allSatisfy { $0.isASCII && ($0.isNumber || $0.isUppercase) }
                && rest.dropFirst(5).hasPrefix(": ")
        }
        guard let rest = rests.first(where: beginsWithCode) else { return nil }
        self.init(code: String(rest.prefix(5)), text: String(rest.dropFirst(7)))
    }

    /// Classifies libpq's message for a failed or lost connection.
    ///
    /// - Parameter otherwise: The kind of outage if the message has no error from the server.
    static func outage(_ text: String, otherwise: Outage = .unreachable) -> DialFailure {
        let lines = text.split(whereSeparator: \.isNewline)
        guard let error = lines.lazy.compactMap(Self.init(line:)).first else {
            return DialFailure(lines.first?.excerpt() ?? "the connection was lost", kind: otherwise)
        }
        let reason = "PostgreSQL: \(error.text.excerpt())"
        switch error.code {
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

    /// - Parameter diagnosis: The result of ``PostgreSQLDiagnosis/query(for:)``, if there is one.
    func failure(of statement: Int?, diagnosis: SQLResult? = nil) -> SQLFailure {
        guard !isOfTrigger else {
            let advice =
                "a trigger on the table redlock has failed; remove the trigger, or give its function its own search_path"
            return SQLFailure(scope: .server, reason: "PostgreSQL: \(text.excerpt()); \(advice)")
        }
        let text = "\(text.excerpt()) (\(code.excerpt(5)))"
        let advice = diagnosis?.row.first.flatMap { $0?.excerpt(500) }
        func failure(_ scope: SQLFailure.Scope, _ text: String, _ kind: NodeError.Kind = .other) -> SQLFailure {
            SQLFailure(scope: scope, statement: statement, reason: text, kind: kind)
        }
        switch code {
        // A deadlock (40P01) or a serialization failure (40001).
        case "40P01", "40001": return failure(.transient, "PostgreSQL: \(text)")
        case "55P03":
            return failure(.briefWait, "PostgreSQL: \(SQLServer.locked) (\(code))")
        case "25006": return failure(.server, "PostgreSQL: \(text)", .replica)
        case "42501":
            return failure(.server, "PostgreSQL: \(text); \(advice ?? "grant the user that permission")", .denied)
        case "42P01":
            return failure(
                .server, "PostgreSQL: \(text); as the owner of the database, create the table with `redlock init`",
                .denied)
        case "3F000": return failure(.server, "PostgreSQL: \(text); create it with CREATE SCHEMA", .denied)
        case "42P10": return failure(.server, "PostgreSQL: \(SQLServer.keyMissing)")
        case "42703": return failure(.server, advice ?? "PostgreSQL: \(text); \(TableVersion.unknown)")
        default:
            let isOfStatement = code.hasPrefix("22") || code.hasPrefix("23")
            return failure(isOfStatement ? .statement : .server, "PostgreSQL: \(text)")
        }
    }
}
#endif
