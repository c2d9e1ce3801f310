#if TLS
internal import CRedlockOpenSSL
internal import RedlockIO
internal import RedlockPlatform
internal import RedlockText

/// An OpenSSL context with the trusted CA certificates and the client certificate. A context is immutable, so threads
/// can share it.
@safe
final class TLSContext: @unchecked Sendable {
    static let cache = TLSFileCache<TLSContext, TLSFailure> { settings, old throws(TLSFailure) in
        let files = Files(settings)
        if let old, old.files == files { return old }
        return try TLSContext(settings, files: files)
    }

    /// The inode, size and modification time of each file that a context was loaded from, used to detect changes.
    struct Files: Hashable {
        private struct Version: Hashable {
            let path: String
            let inode: UInt64
            let size: Int64
            let seconds: Int
            let nanoseconds: Int
        }

        private let versions: [Version?]

        init(_ settings: TLSSettings) {
            versions = [settings.authorities, settings.certificate, settings.key].map { path in
                guard let path else { return nil }
                var entry = stat()
                guard unsafe stat(path, &entry) == 0 else { return nil }
                return Version(
                    path: path, inode: UInt64(entry.st_ino), size: Int64(entry.st_size), seconds: entry.modified.tv_sec,
                    nanoseconds: entry.modified.tv_nsec)
            }
        }
    }

    let files: Files
    let context: OpaquePointer

    init(_ settings: TLSSettings, files: Files) throws(TLSFailure) {
        if let failure = libsslLibrary.failure { throw TLSFailure(.settings, description: failure) }
        self.files = files
        libssl.ERR_clear_error()
        guard let context = unsafe libssl.SSL_CTX_new(libssl.TLS_client_method()) else {
            throw TLSFailure(.other, description: "OpenSSL is out of memory")
        }
        unsafe self.context = context
        unsafe _ = libssl.SSL_CTX_ctrl(context, SSL_CTRL_SET_MIN_PROTO_VERSION, Int(TLS1_2_VERSION), nil)
        unsafe _ = libssl.SSL_CTX_set_options(context, redlock_ssl_options())
        // Turn off OpenSSL's session cache, because ``TLSResumption`` stores the TLS sessions.
        unsafe _ = libssl.SSL_CTX_ctrl(context, SSL_CTRL_SET_SESS_CACHE_MODE, Int(SSL_SESS_CACHE_OFF), nil)
        // Reject a key that needs a passphrase. By default, OpenSSL would prompt for the passphrase on the terminal.
        unsafe libssl.SSL_CTX_set_default_passwd_cb(context) { _, _, _, _ in -1 }
        if let path = settings.authorities {
            guard unsafe libssl.SSL_CTX_load_verify_file(context, path) == 1 else {
                throw Self.failure("cannot read CA certificates from", path: path)
            }
        } else if !settings.acceptsAnyCertificate {
            unsafe _ = libssl.SSL_CTX_set_default_verify_paths(context)
        }
        guard settings.certificate != nil || settings.key != nil else { return }
        guard let certificate = settings.certificate, let key = settings.key else {
            throw TLSFailure(.settings, description: "a client certificate and its key must be specified together")
        }
        guard unsafe libssl.SSL_CTX_use_certificate_chain_file(context, certificate) == 1 else {
            throw Self.failure("cannot read a client certificate from", path: certificate)
        }
        guard unsafe libssl.SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM) == 1 else {
            // The key is unreadable, is encrypted, or does not match the certificate.
            throw Self.failure("cannot read an unencrypted key for \(certificate.printable) from", path: key)
        }
        guard unsafe libssl.SSL_CTX_check_private_key(context) == 1 else {
            throw TLSFailure(
                .settings, description: "\(key.printable) does not match the certificate \(certificate.printable)")
        }
    }

    deinit {
        unsafe libssl.SSL_CTX_free(context)
    }

    private static func failure(_ what: String, path: String) -> TLSFailure {
        let reason = TLSSession.queuedReason() ?? "unknown reason"
        return TLSFailure(.settings, description: "\(what) \(path.printable): \(reason)")
    }
}

/// Stores the TLS session of the last connection to a node, so that the next connection can resume it.
@safe
final class TLSResumption {
    private var session: OpaquePointer?

    /// Stores the TLS session of a connection, if the session is resumable.
    func keep(_ ssl: OpaquePointer) {
        guard let latest = unsafe libssl.SSL_get1_session(ssl) else { return }
        guard unsafe libssl.SSL_SESSION_is_resumable(latest) == 1 else { return unsafe libssl.SSL_SESSION_free(latest) }
        drop()
        unsafe session = latest
    }

    /// Lets a connection resume the stored TLS session. Each session ticket is used only once, because a reused ticket
    /// would let an eavesdropper correlate the connections.
    func use(for ssl: OpaquePointer) {
        guard let session = unsafe session else { return }
        unsafe _ = libssl.SSL_set_session(ssl, session)
        drop()
    }

    private func drop() {
        if let session = unsafe session { unsafe libssl.SSL_SESSION_free(session) }
        unsafe session = nil
    }

    deinit { drop() }
}
#endif
