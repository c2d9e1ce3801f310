/// TLS settings of a node: which certificates to trust, and which one to present.
package struct TLSSettings: Hashable, Sendable {
    /// PEM file with the trusted CA certificates. Nil to use the system's trust store.
    package var authorities: String?
    /// PEM file with this client's certificate and its chain. Nil for none.
    package var certificate: String?
    /// PEM file with the key of the client's certificate, without a passphrase. Nil for none.
    package var key: String?
    /// The host name to verify the server's certificate against. Nil to use the host in the node's address.
    package var serverName: String?
    /// Whether to skip certificate verification. If true, an attacker on the network can impersonate the server.
    package var acceptsAnyCertificate = false

    package init() {}

    /// Returns the name that the certificate of this host must have. Certificates omit the final dot of an absolute name.
    package func certificateName(of host: String) -> String {
        let name = serverName ?? host
        return name.hasSuffix(".") ? String(name.dropLast()) : name
    }

    /// Whether this build supports TLS.
    package static let isSupported: Bool = {
        #if TLS
        true
        #else
        false
        #endif
    }()

    /// The error message for a build without TLS support.
    package static let missing =
        "this build has no TLS; " + InstallAdvice.enableTLS
}
