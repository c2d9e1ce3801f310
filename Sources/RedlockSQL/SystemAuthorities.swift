internal import RedlockPlatform

/// The certificate authorities that the system trusts. The SQL client libraries need them as a file.
enum SystemAuthorities {
    static let path: String =
        environmentVariable("SSL_CERT_FILE")
        ?? ["/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"].first { unsafe access($0, R_OK) == 0 }
        ?? "/etc/ssl/certs/ca-certificates.crt"
}
