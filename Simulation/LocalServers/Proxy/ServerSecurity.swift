internal import RedlockIO

/// The PEM files of the certificate with which a proxy terminates its clients' TLS connections.
package struct ProxyCertificate: Hashable, Sendable {
    /// The certificate and its chain.
    package let certificate: String
    /// Its key, without a passphrase.
    package let key: String

    package init(certificate: String, key: String) {
        self.certificate = certificate
        self.key = key
    }
}

/// The server's end of one TLS connection. It touches no socket: bytes go in and come out.
protocol ServerSecurity {
    /// Replaces encrypted bytes of the client by the clear bytes in them. Returns false after a TLS error.
    func open(_ bytes: inout [UInt8]) -> Bool
    /// Encrypts bytes for the client.
    func seal(_ bytes: [UInt8])
    /// Tells the client that nothing follows (close_notify).
    func close()
    /// Changes the keys of this end, and asks the client to change its own. Does nothing before the end of the
    /// handshake.
    func renewKeys()
    /// Returns the bytes that the client must get: encrypted bytes and messages of TLS itself.
    func takeOutput() -> [UInt8]
}

/// Makes the server's end of each connection.
final class ServerSecurityMaker: Sendable {
    #if TLS
    private let context: TLSServerContext

    init(_ certificate: ProxyCertificate) throws(Sockets.Failure) {
        context = try TLSServerContext(certificate)
    }

    func make() -> any ServerSecurity { TLSServerEnd(context) }
    #else
    init(_ certificate: ProxyCertificate) throws(Sockets.Failure) {
        throw Sockets.Failure(description: TLSSettings.missing)
    }

    func make() -> any ServerSecurity { preconditionFailure(TLSSettings.missing) }
    #endif
}
