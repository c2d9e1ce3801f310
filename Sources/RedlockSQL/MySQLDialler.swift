#if MySQL
internal import CMariaDB
internal import NodeLinks
internal import Platform
internal import RedlockRedis

/// An open connection of the client library. It is closed with its last reference.
@safe final class MySQLHandle {
    let pointer: UnsafeMutablePointer<MYSQL>

    /// Whether the library is ready. It makes the process ignore SIGPIPE.
    private static let isReady = mysql_server_init(0, nil, nil) == 0

    private init(_ pointer: UnsafeMutablePointer<MYSQL>) { unsafe self.pointer = unsafe pointer }

    deinit { unsafe mysql_close(pointer) }

    /// Connects, and blocks for that long.
    ///
    /// - Parameter name: Names the connection on the server.
    static func connect(to address: NodeAddress, name: String) throws(MySQLMessage) -> MySQLHandle {
        guard case .tcp(let host, let port) = address.endpoint, isReady, let pointer = unsafe mysql_init(nil) else {
            throw MySQLMessage(code: 2_008, text: "out of memory")
        }
        let handle = unsafe MySQLHandle(pointer)
        handle.setOptions(for: address, name: name)
        let connection = unsafe mysql_real_connect(
            pointer, host, address.user, address.password, address.databaseName, UInt32(port), nil,
            UInt(CLIENT_MULTI_STATEMENTS))
        guard unsafe connection != nil else {
            var message = handle.message
            message.isRefused = isRefused(message, by: address)
            throw message
        }
        guard unsafe address.tls == nil || mysql_get_ssl_cipher(pointer) != nil else {
            throw MySQLMessage(code: 2_026, text: "the server does not offer TLS")
        }
        return handle
    }

    /// Whether the server's port refuses connections. The library says only that it could not connect.
    private static func isRefused(_ message: MySQLMessage, by address: NodeAddress) -> Bool {
        guard message.code == 2_002 || message.code == 2_003 else { return false }
        do throws(BlockingConnection.Failure) {
            _ = try BlockingConnection(to: address, until: BootClock.nanoseconds + 1_000_000_000)
            return false
        } catch {
            return error == .refused
        }
    }

    private func setOptions(for address: NodeAddress, name: String) {
        func set<Value>(_ option: mysql_option, _ value: Value) {
            unsafe withUnsafePointer(to: value) { _ = unsafe mysql_options(pointer, option, $0) }
        }
        unsafe redlock_mysql_set_program(pointer, name)
        unsafe mysql_options(pointer, MYSQL_OPT_NONBLOCK, nil)
        unsafe mysql_options(pointer, MYSQL_SET_CHARSET_NAME, "utf8mb4")
        // Otherwise the name `localhost` would mean a Unix socket.
        set(MYSQL_OPT_PROTOCOL, MYSQL_PROTOCOL_TCP.rawValue)
        set(MYSQL_OPT_CONNECT_TIMEOUT, UInt32(SQLTable.patience))
        set(MYSQL_OPT_LOCAL_INFILE, 0 as UInt32)
        // Later versions of the library have other defaults.
        set(MYSQL_OPT_SSL_ENFORCE, (address.tls == nil ? 0 : 1) as Int8)
        set(MYSQL_OPT_SSL_VERIFY_SERVER_CERT, (address.tls?.acceptsAnyCertificate == false ? 1 : 0) as Int8)
        guard let tls = address.tls else { return }
        if let file = tls.authorities { unsafe mysql_options(pointer, MYSQL_OPT_SSL_CA, file) }
        if let file = tls.certificate { unsafe mysql_options(pointer, MYSQL_OPT_SSL_CERT, file) }
        if let file = tls.key { unsafe mysql_options(pointer, MYSQL_OPT_SSL_KEY, file) }
    }

    /// The error of the last call.
    var message: MySQLMessage {
        unsafe MySQLMessage(code: mysql_errno(pointer), text: String(cString: mysql_error(pointer)))
    }
}

/// Connects to one server on another thread: the library blocks while it looks up a name and while it agrees on TLS.
///
/// There is one attempt at a time. A caller that gave up and tries again joins the attempt that is running.
final class MySQLDialler {
    typealias Outcome = Result<MySQLHandle, MySQLMessage>

    private let address: NodeAddress
    private let name: String
    private let loop: EventLoop
    private var isDialling = false
    private var waiting: ((Outcome) -> Void)?

    init(_ address: NodeAddress, name: String, loop: EventLoop) {
        self.address = address
        self.name = name
        self.loop = loop
    }

    /// Answers in a later turn of the event loop. A new call replaces an earlier one that was not answered.
    func dial(_ answer: @escaping (Outcome) -> Void) {
        waiting = answer
        guard !isDialling else { return }
        isDialling = true
        let passage = Passage(dialler: self)
        do throws(ThreadError) {
            try startThread { [address, name, loop] in
                let outcome = Passage.Arrival(outcome: Self.connect(to: address, name: name))
                loop.perform { passage.dialler.finish(outcome.outcome) }
            }
        } catch {
            let message = MySQLMessage(code: 2_000, text: error.description)
            loop.perform { passage.dialler.finish(.failure(message)) }
        }
    }

    /// Drops the connection that is being made.
    func cancel() {
        waiting = nil
    }

    private static func connect(to address: NodeAddress, name: String) -> Outcome {
        do throws(MySQLMessage) {
            return .success(try MySQLHandle.connect(to: address, name: name))
        } catch {
            return .failure(error)
        }
    }

    private func finish(_ outcome: Outcome) {
        isDialling = false
        let answer = waiting
        waiting = nil
        answer?(outcome)
    }

    /// Passes the dialler through the thread, which does not touch it, back to a turn of the loop.
    private struct Passage: @unchecked Sendable {
        let dialler: MySQLDialler

        /// The thread does not use the connection any more.
        struct Arrival: @unchecked Sendable {
            let outcome: Outcome
        }
    }
}
#endif
