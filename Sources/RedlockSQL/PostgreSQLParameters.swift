#if PostgreSQL
internal import NodeLinks

/// What libpq is told about a connection.
enum PostgreSQLParameters {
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
            ("gssencmode", "disable"),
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
