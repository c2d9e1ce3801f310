#if TLS
internal import CRedlockOpenSSL

/// The OpenSSL context for the connections of a proxy. OpenSSL's reference counting of the context is thread-safe.
@safe
final class TLSServerContext: @unchecked Sendable {
    fileprivate let context: OpaquePointer

    init(_ certificate: ProxyCertificate) throws(Sockets.Failure) {
        guard let context = unsafe SSL_CTX_new(TLS_server_method()) else {
            throw Sockets.Failure(description: "OpenSSL is out of memory")
        }
        unsafe self.context = context
        guard unsafe SSL_CTX_use_certificate_chain_file(context, certificate.certificate) == 1,
            unsafe SSL_CTX_use_PrivateKey_file(context, certificate.key, SSL_FILETYPE_PEM) == 1,
            unsafe SSL_CTX_check_private_key(context) == 1
        else {
            ERR_clear_error()
            throw Sockets.Failure(description: "\(certificate.certificate) or its key cannot be used")
        }
    }

    deinit { unsafe SSL_CTX_free(context) }
}

/// The server's end of a TLS connection by OpenSSL, with memory in the place of a socket.
@safe
final class TLSServerEnd: ServerSecurity {
    private static let chunkBytes = 16_384

    private let ssl: OpaquePointer
    /// `ssl` owns both.
    private let received: OpaquePointer
    private let output: OpaquePointer

    init(_ context: TLSServerContext) {
        guard let ssl = unsafe SSL_new(context.context), let received = unsafe BIO_new(BIO_s_mem()),
            let output = unsafe BIO_new(BIO_s_mem())
        else { preconditionFailure("OpenSSL is out of memory") }
        unsafe self.ssl = ssl
        unsafe self.received = received
        unsafe self.output = output
        unsafe SSL_set_bio(ssl, received, output)
        unsafe SSL_set_accept_state(ssl)
    }

    deinit { unsafe SSL_free(ssl) }

    func open(_ bytes: inout [UInt8]) -> Bool {
        ERR_clear_error()
        _ = unsafe bytes.withUnsafeBytes { unsafe BIO_write(received, $0.baseAddress, Int32($0.count)) }
        bytes = []
        while true {
            var result: Int32 = 0
            // The first reads do the handshake.
            bytes += unsafe [UInt8](unsafeUninitializedCapacity: Self.chunkBytes) { buffer, count in
                result = unsafe SSL_read(ssl, buffer.baseAddress, Int32(buffer.count))
                count = max(0, Int(result))
            }
            if result > 0 { continue }
            defer { ERR_clear_error() }
            // After a close_notify, the end of the connection itself follows.
            return [SSL_ERROR_WANT_READ, SSL_ERROR_ZERO_RETURN].contains(unsafe SSL_get_error(ssl, result))
        }
    }

    func seal(_ bytes: [UInt8]) {
        ERR_clear_error()
        _ = unsafe bytes.withUnsafeBytes { unsafe SSL_write(ssl, $0.baseAddress, Int32($0.count)) }
        ERR_clear_error()
    }

    func close() {
        ERR_clear_error()
        _ = unsafe SSL_shutdown(ssl)
        ERR_clear_error()
    }

    func renewKeys() {
        guard unsafe SSL_is_init_finished(ssl) == 1 else { return }
        ERR_clear_error()
        let isRenewed = unsafe SSL_key_update(ssl, SSL_KEY_UPDATE_REQUESTED) == 1 && SSL_do_handshake(ssl) == 1
        precondition(isRenewed, "keys are renewed only by TLS 1.3, and only while the connection is open")
    }

    func takeOutput() -> [UInt8] {
        let pending = unsafe Int(BIO_ctrl_pending(output))
        guard pending > 0 else { return [] }
        return unsafe [UInt8](unsafeUninitializedCapacity: pending) { buffer, count in
            count = max(0, Int(unsafe BIO_read(output, buffer.baseAddress, Int32(pending))))
        }
    }
}
#endif
