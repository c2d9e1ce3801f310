#if PostgreSQL
internal import CPostgreSQL
internal import RedlockCore
internal import NodeLinks

/// A connection by libpq, in its pipeline mode: all statements of a transaction are sent at once.
@safe final class PostgreSQLConnection: SQLConnection {
    private enum Phase {
        case resolving
        case dialling
        case preparing
        case open
        case closed
    }

    private let address: NodeAddress
    private let name: String
    private let loop: EventLoop
    private let resolver: Resolver
    private let handler: (SQLEvent) -> Void
    private var phase = Phase.resolving
    private var connection: OpaquePointer?
    private var socket: ForeignSocket?
    /// The results that are missing, oldest first: whether each is the last one of its statement.
    private var expected: ArraySlice<Bool> = []
    private var isRunning = false
    private var results: [SQLResult] = []
    private var failure: SQLFailure?
    private var subscriptions: [String: [UInt8]] = [:]

    init(
        to address: NodeAddress, name: String, loop: EventLoop, resolver: Resolver,
        handler: @escaping (SQLEvent) -> Void
    ) {
        self.address = address
        self.name = name
        self.loop = loop
        self.resolver = resolver
        self.handler = handler
    }

    deinit {
        precondition(socket == nil, "a connection is closed before it is released")
    }

    func close(discardUnsent: Bool) {
        if case .resolving = phase { resolver.cancel() }
        phase = .closed
        socket?.close(discardUnsent: discardUnsent)
        socket = nil
        if let connection = unsafe connection { unsafe PQfinish(connection) }
        unsafe connection = nil
    }

    private func end(_ reason: String, _ kind: Outage) {
        guard phase != .closed else { return }
        close(discardUnsent: true)
        handler(.closed(reason: reason, kind: kind))
    }
}

// MARK: - Opening

extension PostgreSQLConnection {
    func open() {
        resolver.resolve { [self] outcome in
            guard phase == .resolving else { return }
            switch outcome {
            case .success(let addresses): dial(addresses.compactMap(\.numericHost))
            case .failure(let error): end(error.description, .unreachable)
            }
        }
    }

    private func dial(_ hosts: [String]) {
        guard !hosts.isEmpty else { return end("the host has no address", .unreachable) }
        phase = .dialling
        let parameters = PostgreSQLParameters.all(for: address, hosts: hosts, name: name)
        unsafe connection = unsafe withCStrings(parameters.map(\.0)) { names in
            unsafe withCStrings(parameters.map(\.1)) { values in unsafe PQconnectStartParams(names, values, 0) }
        }
        guard let connection = unsafe connection else { return end("out of memory", .unreachable) }
        unsafe PQsetNoticeReceiver(connection, { _, _ in }, nil)
        _ = unsafe PQsetErrorVerbosity(connection, PQERRORS_VERBOSE)
        guard unsafe PQstatus(connection) != CONNECTION_BAD else { return endDialling() }
        watch(.readAndWrite) { [self] in goOnDialling() }
    }

    /// The socket may be another one after each step.
    private func watch(_ interest: EventLoop.Interest, _ handler: @escaping () -> Void) {
        socket?.close()
        socket = nil
        do throws(EventLoop.SystemError) {
            socket = try ForeignSocket(unsafe PQsocket(connection), interest, loop: loop, handler: handler)
        } catch {
            end(error.description, .unreachable)
        }
    }

    private func goOnDialling() {
        // Before libpq may close the socket that is watched.
        socket?.close()
        socket = nil
        switch unsafe PQconnectPoll(connection) {
        case PGRES_POLLING_READING: watch(.read) { [self] in goOnDialling() }
        case PGRES_POLLING_WRITING: watch(.readAndWrite) { [self] in goOnDialling() }
        case PGRES_POLLING_OK: prepare()
        default: endDialling()
        }
    }

    private func endDialling() {
        let text = unsafe String(cString: PQerrorMessage(connection))
        let (reason, kind) = PostgreSQLMessage.outage(text)
        end(reason, kind)
    }

    private func prepare() {
        phase = .preparing
        watch(.read) { [self] in ready() }
        guard let connection = unsafe connection, unsafe PQsetnonblocking(connection, 1) == 0,
            unsafe PQenterPipelineMode(connection) == 1
        else { return }
        for statement in PostgreSQLStatements.allCases {
            _ = unsafe PQsendPrepare(connection, statement.rawValue, statement.text, 0, nil)
        }
        sync(expecting: PostgreSQLStatements.allCases.map { _ in true })
    }
}

// MARK: - Transactions

extension PostgreSQLConnection {
    func run(_ statements: [SQLStatement]) {
        guard unsafe connection != nil else { return }
        var expected: [Bool] = []
        for statement in statements {
            let calls = statement.postgreSQLCalls
            for call in calls { send(call) }
            expected += calls.indices.map { $0 == calls.count - 1 }
            switch statement {
            case .subscribe(let key): subscriptions[PostgreSQLChannel(key).name] = key
            case .unsubscribe(let key): subscriptions[PostgreSQLChannel(key).name] = nil
            default: break
            }
        }
        sync(expecting: expected)
    }

    /// A call that fails has lost the connection, which ``sync(expecting:)`` notices.
    private func send(_ call: PostgreSQLCall) {
        switch call {
        case .text(let text):
            _ = unsafe PQsendQueryParams(connection, text, 0, nil, nil, nil, nil, 0)
        case .prepared(let statement, let parameters):
            // All parameters in one buffer, each with a zero behind it.
            var bytes: [UInt8] = []
            var places: [Int] = []
            var formats: [Int32] = []
            for parameter in parameters {
                places.append(bytes.count)
                switch parameter {
                case .text(let text):
                    bytes += text.utf8
                    formats.append(0)
                case .bytes(let key):
                    bytes += key
                    formats.append(1)
                }
                bytes.append(0)
            }
            let lengths = places.indices.map { index in
                Int32((index + 1 < places.count ? places[index + 1] : bytes.count) - places[index] - 1)
            }
            unsafe bytes.withUnsafeBytes { buffer in
                let values = unsafe places.map { place in
                    unsafe buffer.baseAddress?.advanced(by: place).assumingMemoryBound(to: CChar.self)
                }
                _ = unsafe PQsendQueryPrepared(
                    connection, statement.rawValue, Int32(places.count), values, lengths, formats, 0)
            }
        }
    }

    /// Ends the transaction, and sends it.
    private func sync(expecting expected: [Bool]) {
        self.expected = expected[...]
        results = []
        failure = nil
        isRunning = true
        guard unsafe PQpipelineSync(connection) == 1 else { return endRunning() }
        flush()
    }

    private func flush() {
        let status = unsafe PQflush(connection)
        guard status >= 0 else { return endRunning() }
        socket?.change(to: status == 0 ? .read : .readAndWrite)
    }

    private func ready() {
        guard unsafe PQconsumeInput(connection) == 1 else { return endRunning() }
        flush()
        while isRunning, phase != .closed, unsafe PQisBusy(connection) == 0 { takeResult() }
        while phase != .closed, let message = unsafe PQnotifies(connection) {
            let channel = unsafe String(cString: message.pointee.relname)
            let payload = unsafe [UInt8](String(cString: message.pointee.extra).utf8)
            unsafe PQfreemem(message)
            if let key = subscriptions[channel] { handler(.message(key: key, payload: payload)) }
        }
        if phase != .closed, unsafe PQstatus(connection) == CONNECTION_BAD { endRunning() }
    }

    private func takeResult() {
        // Nil ends the results of one statement.
        guard let result = unsafe PQgetResult(connection) else {
            if unsafe PQstatus(connection) == CONNECTION_BAD { endRunning() }
            return
        }
        defer { unsafe PQclear(result) }
        switch unsafe PQresultStatus(result) {
        case PGRES_COMMAND_OK, PGRES_TUPLES_OK:
            if expected.popFirst() == true { results.append(unsafe SQLResult(result)) }
        case PGRES_PIPELINE_SYNC:
            committed()
        case PGRES_COPY_IN, PGRES_COPY_OUT, PGRES_COPY_BOTH:
            // libpq would return this result for ever.
            end("it answered with a COPY", .turnedAway)
        case PGRES_PIPELINE_ABORTED:
            break
        default:
            guard failure == nil else { return }
            failure = unsafe PostgreSQLMessage.failure(result, statement: expected.isEmpty ? nil : results.count)
        }
    }

    private func committed() {
        isRunning = false
        if phase == .preparing {
            if let failure { return end(failure.reason, .turnedAway) }
            phase = .open
            return handler(.opened)
        }
        guard failure != nil || expected.isEmpty else { return end("it answered too few statements", .turnedAway) }
        handler(failure.map { .rolledBack($0) } ?? .committed(results))
    }

    private func endRunning() {
        guard phase != .closed else { return }
        let text = failure?.reason ?? (unsafe String(cString: PQerrorMessage(connection)))
        let (reason, kind) = PostgreSQLMessage.outage(text)
        end(reason, kind)
    }
}

extension SQLResult {
    fileprivate init(_ result: OpaquePointer) {
        changed = Int(unsafe String(cString: PQcmdTuples(result))) ?? 0
        guard unsafe PQntuples(result) > 0 else { return }
        row = (0..<(unsafe PQnfields(result))).map { column in
            unsafe PQgetisnull(result, 0, column) == 1 ? nil : unsafe String(cString: PQgetvalue(result, 0, column))
        }
    }
}
#endif
