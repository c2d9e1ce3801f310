#if MySQL
internal import CRedlockMariaDB
internal import RedlockIO
internal import RedlockCore
internal import RedlockPlatform

/// An open connection of the client library. It is closed with its last reference.
@safe final class MySQLHandle {
    let pointer: UnsafeMutablePointer<MYSQL>
    /// When the name lookup had ended, on the `BootClock`.
    private(set) var resolvedAt: Int64?
    private var hasTimedOut = false
    private var lacksTLS = false

    private static let noTLS = DialFailure("the server does not offer TLS", kind: .denied)

    /// Without a CA file, version 3.4 of the library sends the hash of the password to a server with a self-signed certificate.
    private static let systemAuthorities =
        environmentVariable("SSL_CERT_FILE")
        ?? ["/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"].first { unsafe access($0, R_OK) == 0 }
        ?? "/etc/ssl/certs/ca-certificates.crt"

    /// Whether the library is ready. It makes the process ignore SIGPIPE.
    private static let isReady = libmariadb.mysql_server_init(0, nil, nil) == 0

    private init(_ pointer: UnsafeMutablePointer<MYSQL>) { unsafe self.pointer = unsafe pointer }

    deinit { unsafe libmariadb.mysql_close(pointer) }

    /// Connects, and blocks for that long.
    ///
    /// - Parameter name: Names the connection on the server.
    static func connect(to address: NodeAddress, name: String, blocks: Bool = false) throws(DialFailure) -> MySQLHandle
    {
        if let failure = libmariadbLibrary.failure { throw DialFailure(failure, kind: .turnedAway) }
        guard case .tcp(let host, let port) = address.endpoint, isReady, let pointer = libmariadb.mysql_init(nil) else {
            throw DialFailure("out of memory")
        }
        let handle = unsafe MySQLHandle(pointer)
        handle.setOptions(for: address, name: name, blocks: blocks)
        guard handle.open(host: host, port: port, as: address) else {
            guard !handle.lacksTLS else { throw noTLS }
            // The library says only that it could not connect.
            let isRefused =
                !handle.hasTimedOut && [2_002, 2_003].contains(handle.message.code)
                && SocketAddress.isRefused(host: host, port: port)
            throw isRefused ? DialFailure("Connection refused", kind: .refused) : handle.message.outage
        }
        guard unsafe address.tls == nil || libmariadb.mysql_get_ssl_cipher(pointer) != nil else { throw noTLS }
        KeepAlive.enable(on: unsafe libmariadb.mysql_get_socket(pointer))
        return handle
    }

    /// Connects step by step, because the blocking call does not show when its name lookup has ended. Returns whether it succeeded.
    private func open(host: String, port: UInt16, as address: NodeAddress) -> Bool {
        let texts: [String?] = [host, address.user, address.password, address.databaseName]
        return unsafe withCStrings(texts.map { $0 ?? "" }) { copies in
            func text(_ index: Int) -> UnsafePointer<CChar>? { unsafe texts[index] == nil ? nil : copies[index] }
            var result: UnsafeMutablePointer<MYSQL>?
            var awaited = unsafe libmariadb.mysql_real_connect_start(
                &result, pointer, text(0), text(1), text(2), text(3), UInt32(port), nil, UInt(CLIENT_MULTI_STATEMENTS))
            resolvedAt = BootClock.nanoseconds
            while awaited != 0 {
                let event = wait(for: awaited)
                if event & MYSQL_WAIT_WRITE != 0, address.tls?.acceptsAnyCertificate == true {
                    hangUpUnlessTLSIsOffered()
                }
                awaited = unsafe libmariadb.mysql_real_connect_cont(&result, pointer, event)
            }
            return unsafe result != nil
        }
    }

    /// Unless it verifies certificates, the library signs in to a server without TLS in clear text. So inspect the greeting before it does.
    private func hangUpUnlessTLSIsOffered() {
        var entry = pollfd(fd: unsafe libmariadb.mysql_get_socket(pointer), events: Int16(POLLIN), revents: 0)
        _ = unsafe poll(&entry, 1, Int32(SQLTable.timeoutSeconds) * 1_000)
        // Reading would clear the error of a failed connect, which the library reports.
        guard entry.revents & Int16(POLLERR) == 0 else { return }
        var bytes = [UInt8](repeating: 0, count: 512)
        let count = unsafe recv(entry.fd, &bytes, bytes.count, Int32(MSG_PEEK | MSG_DONTWAIT))
        let offersTLS = Self.offersTLS(greeting: bytes.prefix(max(count, 0)))
        lacksTLS = offersTLS == false
        // The library can still read an error that came instead of a greeting.
        if offersTLS != true { shutdown(entry.fd, Int32(SHUT_RDWR)) }
    }

    /// Nil if the bytes are no greeting.
    private static func offersTLS(greeting: ArraySlice<UInt8>) -> Bool? {
        // After the header: the versions of protocol and server, a zero, 13 bytes about the session, and the capabilities, low byte first.
        let highByte = greeting.dropFirst(4).drop { $0 != 0 }.dropFirst(15).first
        return highByte.map { Int32($0) << 8 & CLIENT_SSL != 0 }
    }

    /// Waits for what the library needs, and returns what has happened. Only the TCP connect has to wait until it can write.
    private func wait(for awaited: Int32) -> Int32 {
        let isConnecting = awaited & MYSQL_WAIT_WRITE != 0
        var entry = pollfd(
            fd: unsafe libmariadb.mysql_get_socket(pointer), events: Int16(isConnecting ? POLLOUT : POLLIN), revents: 0)
        let timeout = isConnecting ? tcpConnectTimeout : Int32(SQLTable.timeoutSeconds) * 1_000
        hasTimedOut = unsafe poll(&entry, 1, timeout) == 0
        return hasTimedOut ? MYSQL_WAIT_TIMEOUT : awaited & ~MYSQL_WAIT_TIMEOUT
    }

    private func setOptions(for address: NodeAddress, name: String, blocks: Bool) {
        func set<Value>(_ option: mysql_option, _ value: Value) {
            unsafe withUnsafePointer(to: value) { _ = unsafe libmariadb.mysql_options(pointer, option, $0) }
        }
        unsafe redlock_mysql_set_program(libmariadb, pointer, name)
        _ = unsafe libmariadb.mysql_options(pointer, MYSQL_OPT_NONBLOCK, nil)
        _ = unsafe libmariadb.mysql_options(pointer, MYSQL_SET_CHARSET_NAME, "utf8mb4")
        // Otherwise the name `localhost` would mean a Unix socket.
        set(MYSQL_OPT_PROTOCOL, MYSQL_PROTOCOL_TCP.rawValue)
        set(MYSQL_OPT_CONNECT_TIMEOUT, UInt32(SQLTable.timeoutSeconds))
        // A link has its own deadlines.
        if blocks { set(MYSQL_OPT_READ_TIMEOUT, UInt32(SQLTable.timeoutSeconds)) }
        set(MYSQL_OPT_LOCAL_INFILE, 0 as UInt32)
        // Later versions of the library have other defaults. Despite its name, ENFORCE accepts a server without TLS.
        set(MYSQL_OPT_SSL_ENFORCE, (address.tls != nil || address.prefersTLS ? 1 : 0) as Int8)
        set(MYSQL_OPT_SSL_VERIFY_SERVER_CERT, (address.tls?.acceptsAnyCertificate == false ? 1 : 0) as Int8)
        guard let tls = address.tls else { return }
        if !tls.acceptsAnyCertificate {
            _ = unsafe libmariadb.mysql_options(pointer, MYSQL_OPT_SSL_CA, tls.authorities ?? Self.systemAuthorities)
        }
        if let file = tls.certificate { _ = unsafe libmariadb.mysql_options(pointer, MYSQL_OPT_SSL_CERT, file) }
        if let file = tls.key { _ = unsafe libmariadb.mysql_options(pointer, MYSQL_OPT_SSL_KEY, file) }
    }

    /// The error of the last call.
    var message: MySQLMessage {
        unsafe MySQLMessage(
            code: libmariadb.mysql_errno(pointer), text: String(cString: libmariadb.mysql_error(pointer)!))
    }
}
#endif
