#if MySQL
internal import CMariaDB
internal import NodeLinks
internal import Platform

/// An open connection of the client library. It is closed with its last reference.
@safe final class MySQLHandle {
    let pointer: UnsafeMutablePointer<MYSQL>

    /// Whether the library is ready. It makes the process ignore SIGPIPE.
    private static let isReady = libmariadb.mysql_server_init(0, nil, nil) == 0

    private init(_ pointer: UnsafeMutablePointer<MYSQL>) { unsafe self.pointer = unsafe pointer }

    deinit { unsafe libmariadb.mysql_close(pointer) }

    /// Connects, and blocks for that long.
    ///
    /// - Parameter name: Names the connection on the server.
    static func connect(to address: NodeAddress, name: String, blocks: Bool = false) throws(MySQLMessage) -> MySQLHandle
    {
        if let failure = LibMariaDB.failure { throw MySQLMessage(code: 2_000, text: failure) }
        guard case .tcp(let host, let port) = address.endpoint, isReady, let pointer = libmariadb.mysql_init(nil) else {
            throw MySQLMessage(code: 2_008, text: "out of memory")
        }
        let handle = unsafe MySQLHandle(pointer)
        handle.setOptions(for: address, name: name, blocks: blocks)
        let connection = unsafe libmariadb.mysql_real_connect(
            pointer, host, address.user, address.password, address.databaseName, UInt32(port), nil,
            UInt(CLIENT_MULTI_STATEMENTS))
        guard unsafe connection != nil else {
            var message = handle.message
            // The library says only that it could not connect.
            message.isRefused =
                [2_002, 2_003].contains(message.code) && SocketAddress.isRefused(host: host, port: port)
            throw message
        }
        guard unsafe address.tls == nil || libmariadb.mysql_get_ssl_cipher(pointer) != nil else {
            throw MySQLMessage(code: 2_026, text: "the server does not offer TLS")
        }
        return handle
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
        set(MYSQL_OPT_CONNECT_TIMEOUT, UInt32(SQLTable.patience))
        // A link has its own deadlines.
        if blocks { set(MYSQL_OPT_READ_TIMEOUT, UInt32(SQLTable.patience)) }
        set(MYSQL_OPT_LOCAL_INFILE, 0 as UInt32)
        // Later versions of the library have other defaults.
        set(MYSQL_OPT_SSL_ENFORCE, (address.tls == nil ? 0 : 1) as Int8)
        set(MYSQL_OPT_SSL_VERIFY_SERVER_CERT, (address.tls?.acceptsAnyCertificate == false ? 1 : 0) as Int8)
        guard let tls = address.tls else { return }
        if let file = tls.authorities { _ = unsafe libmariadb.mysql_options(pointer, MYSQL_OPT_SSL_CA, file) }
        if let file = tls.certificate { _ = unsafe libmariadb.mysql_options(pointer, MYSQL_OPT_SSL_CERT, file) }
        if let file = tls.key { _ = unsafe libmariadb.mysql_options(pointer, MYSQL_OPT_SSL_KEY, file) }
    }

    /// The error of the last call.
    var message: MySQLMessage {
        unsafe MySQLMessage(
            code: libmariadb.mysql_errno(pointer), text: String(cString: libmariadb.mysql_error(pointer)!))
    }
}

/// Connects to one server on another thread: the library blocks while it looks up a name and while it agrees on TLS.
///
/// There is one attempt at a time. A caller that gave up and tries again joins the attempt that is running.
final class MySQLDialler {
    typealias Outcome = Result<MySQLHandle, MySQLMessage>

    private let name: String
    private let loop: EventLoop
    private var isDialling = false
    private var waiting: ((Outcome) -> Void)?

    init(name: String, loop: EventLoop) {
        self.name = name
        self.loop = loop
    }

    /// Answers in a later turn of the event loop. A new call replaces an earlier one that was not answered.
    func dial(_ address: NodeAddress, _ answer: @escaping (Outcome) -> Void) {
        waiting = answer
        guard !isDialling else { return }
        isDialling = true
        let passage = Passage(dialler: self)
        do throws(ThreadError) {
            try startThread { [name, loop] in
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
