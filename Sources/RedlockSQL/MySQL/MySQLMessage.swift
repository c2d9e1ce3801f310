#if MySQL
internal import RedlockPlatform
internal import RedlockText
internal import RedlockCore

/// An error from the server or the client library, with its mapping to Redlock's kinds of failure.
struct MySQLMessage: Error, Hashable, Sendable, CustomStringConvertible {
    /// The error number. The client library uses 2000 to 2999, and 5000 to 5999.
    let code: UInt32
    let text: String

    private var isOfLibrary: Bool { (2_000..<3_000).contains(code) || (5_000..<6_000).contains(code) }

    /// Whether the error ends the connection: the library lost the connection, the server is shutting down, or the
    /// connection was killed.
    var isOfConnection: Bool { isOfLibrary || [1_053, 1_079, 1_927].contains(code) }

    /// Whether the server rejected a write because it is in read-only mode.
    var isReadOnly: Bool { [1_290, 1_836].contains(code) }

    var isColumnMissing: Bool { code == 1_054 }

    var description: String { "MySQL error \(code): \(text.printable)" }

    /// This error, converted to the ``DialFailure`` that is reported for a failed or lost connection.
    var outage: DialFailure {
        // Replace the text of 5010 (CR_PLUGIN_NOT_ALLOWED), because libmariadb fills in the wrong bytes for the name.
        let plugin =
            "the server asks for an unsupported authentication plugin; mysql_clear_password needs TLS (?ssl=true)"
        if code == 5_010 { return DialFailure(plugin, kind: .denied) }
        // The library has one code, CR_SSL_CONNECTION_ERROR, for a rejected certificate and for a connection that breaks
        // during the TLS handshake. Only its own texts differ, which are never translated.
        let isTLSMismatch =
            code == 2_026
            && ["certificate", "hostname", "does not support"].contains(where: text.lowercased().contains)
        guard !isOfLibrary else { return DialFailure(text.printable, kind: isTLSMismatch ? .denied : .unreachable) }
        // The codes mean: access denied (three variants), unknown database, account locked (MySQL, MariaDB), and
        // account blocked after failed sign-ins (MySQL, MariaDB).
        let isDenied = [1_044, 1_045, 1_698, 1_049, 3_118, 4_151, 3_955, 4_150].contains(code)
        return DialFailure(
            failure(of: nil).reason, kind: isOfConnection ? .unreachable : isDenied ? .denied : .turnedAway)
    }

    func failure(of statement: Int?) -> SQLFailure {
        let text = description
        func failure(_ scope: SQLFailure.Scope, _ text: String, _ kind: NodeError.Kind = .other) -> SQLFailure {
            SQLFailure(scope: scope, statement: statement, reason: text, kind: kind)
        }
        if isReadOnly { return failure(.server, text, .replica) }
        switch code {
        // A concurrently modified row (1020) or a deadlock (1213).
        case 1_020, 1_213: return failure(.transient, text)
        case 1_205:
            return failure(.statement, "MySQL error \(code): \(SQLServer.locked)")
        case 1_044: return failure(.server, "\(text); check the database name, or \(MySQLStatements.grant)", .denied)
        case 1_142, 1_143: return failure(.server, "\(text); \(MySQLStatements.grant)", .denied)
        // A syntax error. The statements are fixed, so the server is too old for them.
        case 1_064:
            return failure(.server, "clients need SKIP LOCKED, so MySQL 8.0 or MariaDB 10.6, or later (\(text))")
        case 1_176: return failure(.server, "MySQL error \(code): \(SQLServer.keyMissing)")
        case 1_146:
            return failure(
                .server, "\(text); as the owner of the database, create the table with `redlock init`", .denied)
        case 1_054, 1_136: return failure(.server, "\(text); \(TableVersion.unknown)")
        // A duplicate key, or a value that is invalid for its column.
        case 1_062, 1_264, 1_292, 1_406: return failure(.statement, text)
        case 1_792:
            return failure(
                .server, "\(text); set transaction_read_only (tx_read_only) to off, or connect to the primary")
        case 1_665: return failure(.server, "\(text); set binlog_format to MIXED or ROW")
        default: return failure(.server, text)
        }
    }
}
#endif
