package import RedlockIO

extension NodeAddress {
    /// Whether the server responds to a TLS ClientHello. Used to diagnose a server that closes plaintext connections.
    /// Works without the package trait TLS.
    ///
    /// Blocks at most until the deadline, in nanoseconds of ``BootClock``.
    package func speaksTLS(until deadline: Int64) -> Bool {
        guard case .tcp = endpoint else { return false }
        let first = BlockingConnection.firstByte(from: self, to: TLSHello.bytes, until: deadline)
        return first == TLSHello.alert || first == TLSHello.handshake
    }

    /// Whether the server replies to a plaintext PING, even with an error. Used to diagnose a server that does not
    /// respond to a TLS handshake.
    ///
    /// Blocks at most until the deadline, in nanoseconds of ``BootClock``.
    package func speaksPlainRedis(until deadline: Int64) -> Bool {
        let first = BlockingConnection.firstByte(from: self, to: [UInt8]("PING\r\n".utf8), until: deadline)
        return first == UInt8(ascii: "+") || first == UInt8(ascii: "-")
    }
}

/// A hand-written ClientHello (RFC 5246, 7.4.1.2) that tests whether a server speaks TLS. The handshake is never
/// completed.
enum TLSHello {
    /// A TLS 1.2 ClientHello with common ciphers and no extensions. A server with stricter requirements responds with
    /// an alert, which also shows that it speaks TLS.
    static let bytes: [UInt8] = {
        let version: [UInt8] = [3, 3]
        // Four cipher suites, all with AES-128-GCM: ECDHE-ECDSA, ECDHE-RSA, the TLS 1.3 suite, and plain RSA.
        let ciphers: [UInt8] = [0xc0, 0x2b, 0xc0, 0x2f, 0x13, 0x01, 0x00, 0x9c]
        let random = [UInt8](repeating: 0x2a, count: 32)
        let noSession: [UInt8] = [0]
        let noCompression: [UInt8] = [1, 0]
        let body = version + random + noSession + [0, UInt8(ciphers.count)] + ciphers + noCompression
        let message: [UInt8] = [1, 0, 0, UInt8(body.count)] + body
        return [handshake, 3, 1, 0, UInt8(message.count)] + message
    }()

    /// The types of TLS record with which a server responds. The type is the first byte of a record.
    static let alert: UInt8 = 21
    static let handshake: UInt8 = 22
}
