internal import RedlockPlatform

/// TLS settings of a node: which certificates to trust, and which one to present.
package struct TLSSettings: Hashable, Sendable {
    /// PEM file with the certificates of trusted authorities. Nil for those of the system.
    package var authorities: String?
    /// PEM file with this client's certificate and its chain. Nil for none.
    package var certificate: String?
    /// PEM file with the key of the client's certificate, without a passphrase. Nil for none.
    package var key: String?
    /// The name that the server's certificate must have. Nil for the host of the address.
    package var serverName: String?
    /// Whether to accept any certificate. If true, an attacker in the network can pose as the server.
    package var acceptsAnyCertificate = false

    package init() {}

    /// Whether this build supports TLS.
    package static let isSupported: Bool = {
        #if TLS
        true
        #else
        false
        #endif
    }()

    /// What to say if it does not.
    package static let missing =
        "this build has no TLS; " + InstallAdvice.enableTLS
}
