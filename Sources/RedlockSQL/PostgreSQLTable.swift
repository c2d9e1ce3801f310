#if PostgreSQL
internal import CPostgreSQL
internal import NodeLinks
internal import Platform

@safe
final class PostgreSQLTable: BlockingTable {
    private let connection: OpaquePointer?
    /// The schema of the table, quoted; nil if the database has no table.
    private var schema: String?

    init(at address: NodeAddress) throws(SQLTable.Failure) {
        if let failure = LibPQ.failure { throw SQLTable.Failure(failure) }
        let parameters =
            PostgreSQLParameters.all(for: address, hosts: []) + [("connect_timeout", String(SQLTable.patience))]
        unsafe connection = unsafe withCStrings(parameters.map(\.0)) { names in
            unsafe withCStrings(parameters.map(\.1)) { values in unsafe libpq.PQconnectdbParams(names, values, 0) }
        }
        _ = unsafe libpq.PQsetNoticeReceiver(connection, { _, _ in }, nil)
        guard unsafe libpq.PQstatus(connection) == CONNECTION_OK else {
            throw SQLTable.Failure(
                PostgreSQLMessage.outage(unsafe String(cString: libpq.PQerrorMessage(connection)!)).reason)
        }
        schema = try run(PostgreSQLStatements.discovery).row.dropFirst().first.flatMap { $0 }
    }

    deinit { unsafe libpq.PQfinish(connection) }

    var clock: String { PostgreSQLStatements.clock.text }

    func make() throws(SQLTable.Failure) -> SQLTable.Outcome {
        guard schema == nil else { return .found }
        try run(PostgreSQLStatements.table)
        return .made
    }

    func forgetNumbers(
        upTo horizon: Int64, prefix: [UInt8], after place: String, isDry: Bool
    ) throws(SQLTable.Failure) -> SQLResult {
        try run(PostgreSQLStatements.forgetNumbers(upTo: horizon, prefix: prefix, after: place, isDry: isDry))
    }

    /// The text may have several statements. They are one transaction, and the result is that of the last one.
    @discardableResult
    func run(_ text: String) throws(SQLTable.Failure) -> SQLResult {
        // A pooler may give each transaction another session.
        let path = schema.map { "SET LOCAL search_path = \($0); " } ?? ""
        let settings = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = '1s'; \(path)"
        guard unsafe libpq.PQsendQuery(connection, settings + text) == 1 else { throw Self.lost }
        var last = SQLResult()
        while let result = unsafe try nextResult() {
            defer { unsafe libpq.PQclear(result) }
            guard unsafe [PGRES_COMMAND_OK, PGRES_TUPLES_OK].contains(libpq.PQresultStatus(result)) else {
                throw SQLTable.Failure(unsafe PostgreSQLMessage.failure(result, statement: nil).reason)
            }
            last = unsafe SQLResult(result)
        }
        return last
    }

    private static let lost = SQLTable.Failure("the connection was lost")

    /// libpq itself would wait for a silent server without end.
    private func nextResult() throws(SQLTable.Failure) -> OpaquePointer? {
        while unsafe libpq.PQisBusy(connection) == 1 {
            var entry = pollfd(fd: unsafe libpq.PQsocket(connection), events: Int16(POLLIN), revents: 0)
            guard unsafe poll(&entry, 1, Int32(SQLTable.patience) * 1_000) != 0 else { throw .silence }
            guard unsafe libpq.PQconsumeInput(connection) == 1 else { throw Self.lost }
        }
        return unsafe libpq.PQgetResult(connection)
    }
}
#endif
