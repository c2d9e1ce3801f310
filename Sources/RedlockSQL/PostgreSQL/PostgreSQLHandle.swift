#if PostgreSQL
internal import CRedlockPostgreSQL
internal import RedlockIO
internal import RedlockPlatform
internal import RedlockCore

/// An open connection of libpq. It is closed with its last reference.
@safe final class PostgreSQLHandle {
    let pointer: OpaquePointer
    /// A handle is made right after the name lookup.
    let resolvedAt = BootClock.nanoseconds

    private init(_ pointer: OpaquePointer) { unsafe self.pointer = unsafe pointer }

    deinit { unsafe libpq.PQfinish(pointer) }

    /// How long one of several hosts may be silent before the next one is tried, in milliseconds.
    private static let hostTimeout: Int32 = 400
    private static let timedOut = DialFailure("connection timed out")
    private static let timeout = Int32(SQLTable.timeoutSeconds) * 1_000

    /// Connects to the first host that accepts writes. It blocks, also on files: libpq reads `~/.pgpass` and certificates.
    ///
    /// libpq takes a list of hosts too, but in its polling mode it never leaves a silent one.
    ///
    /// - Parameter name: Names the connection on the server.
    static func connect(to address: NodeAddress, name: String) throws(DialFailure) -> PostgreSQLHandle {
        if let failure = libpqLibrary.failure { throw DialFailure(failure, kind: .turnedAway) }
        guard !address.otherMembers.isEmpty else { return try connect(toHost: address, name: name, timeout: timeout) }
        var host = address
        if [nil, "any"].contains(host.libpqOptions["target_session_attrs"]) {
            host.libpqOptions["target_session_attrs"] = "read-write"
        }
        var failures = address.members.map { _ in timedOut }
        // The second pass is for a primary that is slow, and not silent.
        for timeout in [hostTimeout, timeout] {
            for (index, member) in address.members.enumerated() where failures[index] == timedOut {
                host.endpoint = member
                do { return try connect(toHost: host, name: name, timeout: timeout) } catch { failures[index] = error }
            }
        }
        let reasons = zip(address.members, failures).map { "\($0): \($1.reason)" }
        throw DialFailure(
            reasons.joined(separator: "; "), kind: failures.contains { $0.kind == .denied } ? .denied : .unreachable)
    }

    private static func connect(toHost address: NodeAddress, name: String, timeout: Int32) throws(DialFailure)
        -> PostgreSQLHandle
    {
        let parameters = try parameters(for: address, name: name)
        let pointer = unsafe withCStrings(parameters.map(\.0)) { names in
            unsafe withCStrings(parameters.map(\.1)) { values in unsafe libpq.PQconnectStartParams(names, values, 0) }
        }
        guard let pointer = unsafe pointer else { throw DialFailure("out of memory") }
        let handle = unsafe PostgreSQLHandle(pointer)
        _ = unsafe libpq.PQsetNoticeReceiver(pointer, { _, _ in }, nil)
        // Errors have their codes only with this, so libpq's own loop will not do.
        _ = unsafe libpq.PQsetErrorVerbosity(pointer, PQERRORS_VERBOSE)
        var step = PGRES_POLLING_WRITING
        while step != PGRES_POLLING_OK {
            guard step != PGRES_POLLING_FAILED, unsafe libpq.PQstatus(pointer) != CONNECTION_BAD else {
                throw PostgreSQLMessage.outage(unsafe String(cString: libpq.PQerrorMessage(pointer)!))
            }
            let limit = unsafe libpq.PQstatus(pointer) == CONNECTION_STARTED ? min(timeout, tcpConnectTimeout) : timeout
            guard handle.wait(for: step == PGRES_POLLING_READING ? POLLIN : POLLOUT, timeout: limit) else {
                throw timedOut
            }
            step = unsafe libpq.PQconnectPoll(pointer)
        }
        KeepAlive.enable(on: unsafe libpq.PQsocket(pointer))
        return handle
    }

    /// Waits for the socket; false after so many milliseconds. libpq itself would wait for a silent server without end.
    func wait(for events: Int32, timeout: Int32 = timeout) -> Bool {
        var entry = pollfd(fd: unsafe libpq.PQsocket(pointer), events: Int16(events), revents: 0)
        return unsafe poll(&entry, 1, timeout) != 0
    }

    /// Of two parameters with the same name, the later one counts.
    private static func parameters(for address: NodeAddress, name: String) throws(DialFailure) -> [(String, String)] {
        guard case .tcp(let host, let port) = address.endpoint else { return [] }
        let hosts: [String]
        switch SocketAddress.resolve(host: host, port: port, numeric: false) {
        case .success(let addresses): hosts = addresses.compactMap(\.numericHost)
        case .failure(let error): throw DialFailure(error.description)
        }
        guard !hosts.isEmpty else { throw DialFailure("the host has no address") }
        let tls = address.tls
        let parameters: KeyValuePairs<String, String?> = [
            "host": hosts.map { _ in tls?.serverName ?? host }.joined(separator: ","),
            "hostaddr": hosts.joined(separator: ","),
            "port": String(port), "dbname": address.databaseName, "user": address.user, "password": address.password,
            "application_name": name, "client_encoding": "UTF8", "gssencmode": "disable",
            "sslmode": tls.map { $0.acceptsAnyCertificate ? "require" : "verify-full" },
            "sslrootcert": tls?.authorities,
            "sslcert": tls?.certificate, "sslkey": tls?.key,
        ]
        return parameters.compactMap { name, value in value.map { (name, $0) } } + address.libpqOptions.map { ($0, $1) }
    }
}
#endif
