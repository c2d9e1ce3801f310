package import RedlockIO

extension NodeAddress {
    /// Whether a server that closes plain connections speaks TLS: it is sent the first message of a handshake. Works without the
    /// package trait TLS.
    ///
    /// It blocks until the deadline, on ``BootClock``, at most.
    package func speaksTLS(until deadline: Int64) -> Bool {
        guard case .tcp = endpoint else { return false }
        return BlockingConnection.firstByte(from: self, to: TLSHello.bytes, until: deadline).map(TLSHello.isAnswer)
            ?? false
    }

    /// Whether a server that does not answer a TLS handshake answers a plain PING, if only with an error.
    ///
    /// It blocks until the deadline, on ``BootClock``, at most.
    package func speaksPlainRedis(until deadline: Int64) -> Bool {
        let first = BlockingConnection.firstByte(from: self, to: [UInt8]("PING\r\n".utf8), until: deadline)
        return first == UInt8(ascii: "+") || first == UInt8(ascii: "-")
    }
}

/// A ClientHello by hand (RFC 5246, 7.4.1.2), to see whether a server speaks TLS. No handshake follows.
enum TLSHello {
    /// TLS 1.2 with usual ciphers, and no extensions. A server that wants more answers with an alert, which is an answer too.
    static let bytes: [UInt8] = {
        let version: [UInt8] = [3, 3]
        // ECDHE with ECDSA or RSA, AES-GCM; AES-GCM of TLS 1.3; RSA with AES-GCM.
        let ciphers: [UInt8] = [0xc0, 0x2b, 0xc0, 0x2f, 0x13, 0x01, 0x00, 0x9c]
        let random = [UInt8](repeating: 0x2a, count: 32)
        let noSession: [UInt8] = [0]
        let noCompression: [UInt8] = [1, 0]
        let body = version + random + noSession + [0, UInt8(ciphers.count)] + ciphers + noCompression
        let message: [UInt8] = [1, 0, 0, UInt8(body.count)] + body
        return [handshake, 3, 1, 0, UInt8(message.count)] + message
    }()

    private static let alert: UInt8 = 21
    private static let handshake: UInt8 = 22

    /// Whether an answer that begins with this byte is a record of TLS.
    static func isAnswer(_ first: UInt8) -> Bool { first == alert || first == handshake }
}
