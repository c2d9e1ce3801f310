#if PostgreSQL
internal import NodeLinks

/// What libpq is told about a connection.
enum PostgreSQLParameters {
    /// Settings of the session. A transaction that waits for a row keeps all commands of this client waiting, so it gives up after
    /// the usual node timeout. The keep-alive ends the transactions of a machine that is gone.
    private static let settings = [
        "default_transaction_isolation=read\\ committed", "lock_timeout=100ms", "timezone=UTC", "bytea_output=hex",
        "enable_seqscan=off", "plan_cache_mode=force_generic_plan", "tcp_keepalives_idle=5",
        "tcp_keepalives_interval=1", "tcp_keepalives_count=3",
    ]

    /// - Parameters:
    ///   - hosts: The numeric addresses of the host; empty to have libpq look them up.
    ///   - connection: The name of the connection.
    static func all(for address: NodeAddress, hosts: [String], name connection: String = "redlock") -> [(
        String, String
    )] {
        guard case .tcp(let host, let port) = address.endpoint else { return [] }
        let name = address.tls?.serverName ?? host
        var parameters = [
            ("host", hosts.isEmpty ? host : hosts.map { _ in name }.joined(separator: ",")),
            ("port", String(port)), ("dbname", address.databaseName ?? ""), ("application_name", connection),
            ("client_encoding", "UTF8"),
            // It would look for a ticket of Kerberos, which may block.
            ("gssencmode", "disable"), ("options", settings.map { "-c \($0)" }.joined(separator: " ")),
        ]
        if !hosts.isEmpty { parameters.append(("hostaddr", hosts.joined(separator: ","))) }
        if let user = address.user { parameters.append(("user", user)) }
        if let password = address.password { parameters.append(("password", password)) }
        if let tls = address.tls {
            parameters.append(("sslmode", tls.acceptsAnyCertificate ? "require" : "verify-full"))
            if let file = tls.authorities { parameters.append(("sslrootcert", file)) }
            if let file = tls.certificate { parameters.append(("sslcert", file)) }
            if let file = tls.key { parameters.append(("sslkey", file)) }
        }
        return parameters
    }
}

/// Passes strings as C has them: an array of pointers, with a null at the end.
func withCStrings<Result>(
    _ strings: [String], _ body: (UnsafePointer<UnsafePointer<CChar>?>) -> Result
) -> Result {
    let copies = unsafe strings.map { text in
        let copy = UnsafeMutableBufferPointer<CChar>.allocate(capacity: text.utf8.count + 1)
        _ = unsafe copy.initialize(from: text.utf8CString)
        return unsafe copy
    }
    defer { unsafe copies.forEach { unsafe $0.deallocate() } }
    let pointers = unsafe copies.map { unsafe UnsafePointer($0.baseAddress) } + [nil]
    return unsafe pointers.withUnsafeBufferPointer { unsafe body($0.baseAddress!) }
}
#endif
