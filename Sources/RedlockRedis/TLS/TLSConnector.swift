package import RedlockIO

/// Why a TLS connection failed or ended.
package struct TLSFailure: Error, Hashable, Sendable, CustomStringConvertible {
    package enum Kind: Hashable, Sendable {
        /// A file of the settings cannot be used.
        case settings
        /// The certificate is for another name.
        case name
        /// No trusted authority has signed the certificate.
        case unknownAuthority
        case expired
        case notYetValid
        /// The server requires a certificate of this client, or refused it.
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

/// Encrypts and decrypts the bytes of one connection. It does not use the socket: the caller moves the bytes.
///
/// Only one thread may use it at a time, but each call may come from another thread.
protocol TransportSecurity: AnyObject {
    /// Takes bytes that the socket received.
    func receive(_ bytes: UnsafeRawBufferPointer)
    /// Continues the handshake. Returns true when it is complete.
    func handshake() throws(TLSFailure) -> Bool
    /// Encrypts bytes to be sent.
    func write(_ bytes: [UInt8]) throws(TLSFailure)
    /// Decrypts received bytes into a buffer. Returns their number, or zero if more bytes must be received first.
    func read(into buffer: UnsafeMutableRawBufferPointer) throws(TLSFailure) -> Int
    /// Appends the bytes that the socket must send: encrypted bytes and messages of the handshake.
    func takeOutput(into bytes: inout [UInt8])
    /// Writes the message that closes the TLS connection in an orderly way. Write nothing after this.
    func close()
}

/// Makes the TLS connections to one node, and keeps the last session, so that a reconnect is cheaper.
final class TLSConnector {
    private let settings: TLSSettings
    private let host: String

    #if TLS
    /// The context of the last connection. A session can be resumed only in the same context.
    private var context: TLSContext?
    private var resumption = TLSResumption()
    #endif

    /// Nil for an address without TLS, and for a store whose client library speaks TLS itself.
    init?(for address: NodeAddress) {
        guard address.store == .redis, let settings = address.tls, case .tcp(let host, _) = address.endpoint else {
            return nil
        }
        self.settings = settings
        self.host = host
    }

    /// Reads the files of the settings, and blocks for that long.
    func readFiles() throws(TLSFailure) {
        #if TLS
        try TLSContext.cache.read(settings)
        #endif
    }

    /// - Throws: ``TLSFailure`` if a file of the settings cannot be used.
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
