#if PostgreSQL
internal import CRedlockPostgreSQL
internal import RedlockIO
internal import RedlockPlatform
internal import RedlockText
internal import RedlockCore

/// Owns an open libpq connection, and closes the connection in `deinit`. Only one thread at a time may use a handle.
@safe final class PostgreSQLHandle: @unchecked Sendable {
    let pointer: OpaquePointer

    private init(_ pointer: OpaquePointer) { unsafe self.pointer = unsafe pointer }

    deinit { unsafe libpq.PQfinish(pointer) }

    private static let timedOut = DialFailure("connection timed out")
    private static let timeout = Int32(SQLTable.timeoutSeconds) * 1_000

    /// Connects to the host, or to the primary if the URL lists several hosts. Blocks on the network and on files:
    /// libpq reads `~/.pgpass` and certificates.
    ///
    /// - Parameter name: The connection name that the server shows.
    static func connect(to address: NodeAddress, name: String, order: AddressOrder = AddressOrder())
        throws(DialFailure) -> PostgreSQLHandle
    {
        if let failure = libpqLibrary.failure { throw DialFailure(failure, kind: .turnedAway) }
        guard address.otherMembers.isEmpty else { return try PrimarySearch.connect(to: address, name: name) }
        guard case .tcp(let host, let port) = address.endpoint else { throw DialFailure("the host has no address") }
        let hosts = try hosts(of: host, port: port, order: order)
        // After a timeout, retry with the remaining IP addresses. libpq itself tries the next address after a refused
        // connection, but not after a timeout.
        for first in hosts.indices {
            let parameters = try parameters(for: address, host: host, port: port, hosts: hosts[first...], name: name)
            if let handle = try connect(with: parameters, order: order) { return handle }
        }
        throw timedOut
    }

    /// Connects with these libpq parameters. Returns nil if the TCP connect times out.
    private static func connect(with parameters: [(String, String)], order: AddressOrder)
        throws(DialFailure) -> PostgreSQLHandle?
    {
        let pointer = unsafe withCStrings(parameters.map(\.0)) { names in
            unsafe withCStrings(parameters.map(\.1)) { values in unsafe libpq.PQconnectStartParams(names, values, 0) }
        }
        guard let pointer = unsafe pointer else { throw DialFailure("out of memory") }
        let handle = unsafe PostgreSQLHandle(pointer)
        _ = unsafe libpq.PQsetNoticeReceiver(pointer, { _, _ in }, nil)
        // Make error messages include the SQLSTATE code. This option is set before the connection opens, so that it
        // covers connect errors too. libpq's blocking connect would not allow that, hence the polling loop below.
        _ = unsafe libpq.PQsetErrorVerbosity(pointer, PQERRORS_VERBOSE)
        var step = PGRES_POLLING_WRITING
        while step != PGRES_POLLING_OK {
            guard step != PGRES_POLLING_FAILED, unsafe libpq.PQstatus(pointer) != CONNECTION_BAD else {
                throw PostgreSQLMessage.outage(unsafe String(cString: libpq.PQerrorMessage(pointer)!))
            }
            let isAccepted = unsafe libpq.PQstatus(pointer) != CONNECTION_STARTED
            let limit = isAccepted ? timeout : tcpConnectTimeout
            guard handle.wait(for: step == PGRES_POLLING_READING ? POLLIN : POLLOUT, timeout: limit) else {
                if isAccepted { throw timedOut }
                return nil
            }
            if !isAccepted { order.recordConnection(to: SocketAddress(peerOf: unsafe libpq.PQsocket(pointer))) }
            step = unsafe libpq.PQconnectPoll(pointer)
        }
        if let failure = PostgreSQLMessage.refusal(ofVersion: unsafe libpq.PQserverVersion(pointer)) { throw failure }
        detectDeadPeer(of: unsafe libpq.PQsocket(pointer))
        return handle
    }

    /// Waits until the socket is ready. Returns false after `timeout` milliseconds; libpq alone would wait forever for
    /// an unresponsive server.
    private func wait(for events: Int32, timeout: Int32 = timeout) -> Bool {
        var entry = pollfd(fd: unsafe libpq.PQsocket(pointer), events: Int16(events), revents: 0)
        return unsafe poll(&entry, 1, timeout) != 0
    }

    /// The IP addresses of the host, in the order in which to try them.
    private static func hosts(of host: String, port: UInt16, order: AddressOrder) throws(DialFailure) -> [String] {
        let found = SocketAddress.resolve(host: host, port: port, numeric: false)
        let addresses = try found.mapError { DialFailure($0.description) }.get()
        let hosts = order.arrange(addresses).compactMap(\.numericHost)
        guard !hosts.isEmpty else { throw DialFailure("the host has no address") }
        return hosts
    }

    /// Returns libpq's connection parameters. If a name appears twice, libpq uses the later value.
    private static func parameters(
        for address: NodeAddress, host: String, port: UInt16, hosts: ArraySlice<String>, name: String
    ) throws(DialFailure) -> [(String, String)] {
        let tls = address.tls
        // Check that these files are readable, because libpq silently ignores them if they are missing.
        for case let file? in [tls?.certificate, address.libpqOptions["sslcrl"]] where unsafe access(file, R_OK) != 0 {
            throw DialFailure("cannot read \(file.printable): \(describeError(errno))", kind: .denied)
        }
        let parameters: KeyValuePairs<String, String?> = [
            "host": hosts.map { _ in tls?.certificateName(of: host) ?? host }.joined(separator: ","),
            "hostaddr": hosts.joined(separator: ","),
            "port": String(port), "dbname": address.databaseName, "user": address.user, "password": address.password,
            "application_name": name, "client_encoding": "UTF8", "gssencmode": "disable",
            "sslmode": tls.map { $0.acceptsAnyCertificate ? "require" : "verify-full" },
            "sslrootcert": tls?.authorities,
            "sslcert": tls?.certificate, "sslkey": tls?.key,
        ]
        var all = parameters.compactMap { name, value in value.map { (name, $0) } }
        all += address.libpqOptions.map { ($0, $1) }
        if usesSystemAuthorities(tls) { all += [("sslrootcert", SystemAuthorities.path), ("sslmode", "verify-full")] }
        return all
    }

    /// Whether to verify against the system's authorities: the URL asks for them, or libpq would have none. Anybody can
    /// get a certificate from those, so the host name must then be verified too.
    private static func usesSystemAuthorities(_ tls: TLSSettings?) -> Bool {
        guard let tls, !tls.acceptsAnyCertificate else { return false }
        if let file = tls.authorities ?? environmentVariable("PGSSLROOTCERT") { return file == "system" }
        return unsafe access("\(environmentVariable("HOME") ?? "")/.postgresql/root.crt", F_OK) != 0
    }
}

// MARK: - Blocking statements

extension PostgreSQLHandle {
    /// Runs `text`, which may contain several statements, as one transaction. Returns the result of the last statement.
    @discardableResult
    func transaction(_ text: String) throws(SQLTable.Failure) -> SQLResult {
        // Repeat the settings in every transaction, because a pooler may run each transaction in a different database
        // session.
        let settings = """
            SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = '1s';
            SET LOCAL search_path = pg_catalog, pg_temp; \(PostgreSQLStatements.withoutTriggers(isLocal: true));
            """
        guard unsafe libpq.PQsendQuery(pointer, settings + text) == 1 else { throw Self.lost }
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

    private func nextResult() throws(SQLTable.Failure) -> OpaquePointer? {
        while unsafe libpq.PQisBusy(pointer) == 1 {
            guard wait(for: POLLIN) else { throw .silence }
            guard unsafe libpq.PQconsumeInput(pointer) == 1 else { throw Self.lost }
        }
        return unsafe libpq.PQgetResult(pointer)
    }
}
#endif
