package import RedlockIO

/// The reason why a TLS connection failed or closed.
package struct TLSFailure: Error, Hashable, Sendable, CustomStringConvertible {
    package enum Kind: Hashable, Sendable {
        /// The TLS settings are unusable, for example because a certificate or key file cannot be loaded.
        case settings
        /// The server's certificate does not match the expected host name.
        case name
        /// No trusted authority has signed the certificate.
        case unknownAuthority
        case expired
        case notYetValid
        /// The server requires a client certificate, or rejected the one that was sent.
        case clientCertificate
        /// The server does not speak TLS.
        case plainServer
        /// Client and server have no version or cipher in common.
        case noCommonProtocol
        /// The server ended the connection.
        case closed
        case other
    }

    package var kind: Kind
    package var description: String

    package init(_ kind: Kind, description: String) {
        self.kind = kind
        self.description = description
    }
}

/// Encrypts and decrypts the bytes of one connection. The caller does all socket I/O.
///
/// Calls must not overlap, but they may come from different threads.
protocol TransportSecurity: AnyObject {
    /// Accepts encrypted bytes that were received from the socket.
    func receive(_ bytes: UnsafeRawBufferPointer)
    /// Continues the handshake. Returns true when it is complete.
    func handshake() throws(TLSFailure) -> Bool
    /// Encrypts bytes to be sent.
    func write(_ bytes: [UInt8]) throws(TLSFailure)
    /// Decrypts received bytes into `buffer`. Returns the number of plaintext bytes, or zero if more input is needed.
    func read(into buffer: UnsafeMutableRawBufferPointer) throws(TLSFailure) -> Int
    /// Moves the pending output into `bytes`, for the caller to send: encrypted data and handshake messages.
    func takeOutput(into bytes: inout [UInt8])
    /// Writes the `close_notify` alert, which closes the TLS connection cleanly. Do not write after this call.
    func close()
}

/// Creates the TLS connections to one node, and caches the last TLS session to make a reconnect cheaper.
final class TLSConnector {
    private let settings: TLSSettings
    private let host: String

    #if TLS
    /// The context of the last connection. A TLS session can be resumed only in the same context.
    private var context: TLSContext?
    private var resumption = TLSResumption()
    #endif

    /// Creates the connector for a Redis node that uses TLS. Returns nil for any other node: the client libraries of
    /// the other stores handle TLS themselves.
    init?(for address: NodeAddress) {
        guard address.store == .redis, let settings = address.tls, case .tcp(let host, _) = address.endpoint else {
            return nil
        }
        self.settings = settings
        self.host = host
    }

    /// Loads the certificate and key files into the cache, blocking the calling thread.
    func readFiles() throws(TLSFailure) {
        #if TLS
        try TLSContext.cache.read(settings)
        #endif
    }

    /// Creates the TLS state for a new connection.
    ///
    /// - Throws: ``TLSFailure`` if a certificate or key file cannot be used.
    func connect() throws(TLSFailure) -> any TransportSecurity {
        #if TLS
        let context = try TLSContext.cache.latest(settings)
        if context !== self.context {
            self.context = context
            resumption = TLSResumption()
        }
        return try TLSSession(context, settings: settings, host: host, resumption: resumption)
        #else
        throw TLSFailure(.settings, description: TLSSettings.missing)
        #endif
    }
}

extension NodeLists {
    /// Parses the URLs of a lock's nodes.
    ///
    /// - Parameter tls: The TLS files for all nodes. They must be readable.
    package init(
        _ urls: [String], replacing old: [String]? = nil, tls: TLSSettings = TLSSettings()
    ) throws(NodeAddress.ParseError) {
        try self.init(urls, replacing: old) { url throws(NodeAddress.ParseError) in
            var address = try NodeAddress(url, tls: tls)
            try address.readPassword()
            do throws(TLSFailure) {
                let connector = TLSConnector(for: address)
                try connector?.readFiles()
                _ = try connector?.connect()
            } catch {
                throw NodeAddress.ParseError(description: "TLS for \(address): \(error)")
            }
            return address
        }
    }
}
