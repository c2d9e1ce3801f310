internal import RedlockHost
internal import RedlockPlatform

/// Throw-away certificates for servers and clients on the loopback interface, made by the program `openssl`.
package struct LocalCertificates: Sendable {
    /// A certificate and its key, as files.
    package struct Pair: Hashable, Sendable {
        package let certificate: String
        package let key: String
    }

    package let folder: String
    /// The certificate of the authority that signed all others.
    package var authority: String { "\(folder)/authority.crt" }

    /// Makes an authority.
    ///
    /// - Parameter folder: An existing folder, which is the caller's to remove.
    package init(in folder: String) throws {
        self.folder = folder
        try Self.openssl([
            "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "30",
            "-subj",
            "/CN=Redlock test authority", "-keyout", "\(folder)/authority.key", "-out", "\(folder)/authority.crt",
        ])
    }

    /// Makes a certificate.
    ///
    /// - Parameters:
    ///   - name: What the files are called.
    ///   - subjects: The names that the certificate is for, as OpenSSL writes them: `DNS:localhost`, `IP:127.0.0.1`.
    ///   - days: How long it is valid from now. Negative: it has expired.
    package func make(
        _ name: String, for subjects: String = "DNS:localhost,IP:127.0.0.1", days: Int = 30
    ) throws -> Pair {
        let path = "\(folder)/\(name)"
        try Self.openssl([
            "req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj", "/CN=\(name)",
            "-addext",
            "subjectAltName=\(subjects)", "-keyout", "\(path).key", "-out", "\(path).csr",
        ])
        try Self.openssl([
            "x509", "-req", "-in", "\(path).csr", "-CA", authority, "-CAkey", "\(folder)/authority.key",
            "-copy_extensions",
            "copyall", "-days", "\(days)", "-out", "\(path).crt",
        ])
        return Pair(certificate: "\(path).crt", key: "\(path).key")
    }

    private static func openssl(_ words: [String]) throws {
        let outcome = try ChildProcess.run(["openssl"] + words)
        guard outcome.status == .exited(0) else {
            throw LocalNode.StartError(description: "openssl \(words[0]): \(outcome.text)")
        }
    }
}

/// How servers of a cluster speak TLS, beside their plain ports.
package struct LocalTLS: Sendable {
    package enum Clients: String, Sendable {
        /// Clients need no certificate.
        case anyone = "no"
        /// Clients must show a certificate of the same authority.
        case certified = "yes"
    }

    package let authority: String
    package let server: LocalCertificates.Pair
    package var clients = Clients.anyone
    /// As in `redis.conf`.
    package var protocols = "TLSv1.2 TLSv1.3"

    package init(authority: String, server: LocalCertificates.Pair) {
        self.authority = authority
        self.server = server
    }

    /// Makes throw-away certificates in a folder, for servers and proxies on the loopback interface.
    package init(in folder: String) throws {
        let certificates = try LocalCertificates(in: folder)
        self.init(authority: certificates.authority, server: try certificates.make("server"))
    }

    /// The URL of a port on the loopback interface whose certificate this authority signed.
    ///
    /// - Parameter credentials: With the @ that follows them.
    package func url(port: UInt16, credentials: String = "") -> String {
        "rediss://\(credentials)127.0.0.1:\(port)?ca=\(authority)"
    }

    func options(port: UInt16) -> [String] {
        [
            "--tls-port", "\(port)", "--tls-cert-file", server.certificate, "--tls-key-file", server.key,
            "--tls-ca-cert-file", authority, "--tls-auth-clients", clients.rawValue, "--tls-protocols", protocols,
        ]
    }
}
