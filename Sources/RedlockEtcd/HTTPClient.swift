#if Etcd
internal import CRedlockCurl
internal import RedlockIO
internal import RedlockPlatform
internal import RedlockText
internal import RedlockCore

/// Sends requests with libcurl, on the event loop. Connections are reused. Redirects are not followed, and no
/// proxy is used.
///
/// If a reused connection dies before the response, libcurl sends the request again, although the server may have
/// executed it. That hides the closing of idle connections, so it stays on, and *every request must be safe to repeat.*
@safe final class HTTPClient {

    /// The address, TLS settings and credentials for requests to one server.
    struct Server {
        /// The base URL, in the form `http://host:port`.
        var url: String
        /// The address to connect to, in the form `::host:port`. The host in `url` may differ, and is used to verify
        /// the certificate.
        var connectTo: String
        var tls: TLSSettings?
        var certificates: Certificates?
        /// The value of the `Authorization` header.
        var authorization: String?
    }

    struct Response {
        var status: Int
        /// The `Date` header, in seconds since 1970; nil if the header is missing.
        var date: Int64?
        var body: [UInt8]
        var wasRepeated: Bool
    }

    /// The reason why no response was received.
    struct Failure: Error {
        var reason: String
        /// Whether the connection was refused: the machine is up, but no process listens on the port.
        var isRefused = false
    }

    /// Identifies a request. IDs are never reused.
    struct RequestID: Hashable {
        fileprivate let number: UInt64
    }

    /// Whether libcurl was loaded and initialized. The initialization must happen once per process.
    static let isReady = libcurlLibrary.failure == nil && libcurl.curl_global_init(Int(CURL_GLOBAL_ALL)) == CURLE_OK

    private let loop: EventLoop
    private let bodyBytes: Int
    private var multi: UnsafeMutableRawPointer?
    private var requests: [RequestID: Request] = [:]
    private var identifiers: [UnsafeMutableRawPointer: RequestID] = unsafe [:]
    private var sockets: [Int32: ForeignSocket] = [:]
    private var lastRequest: UInt64 = 0
    /// Whether a socket that libcurl closes should discard its unsent data. True only while a request is being
    /// cancelled.
    private var discardsUnsent = false
    /// The time at which libcurl's timer expires, in nanoseconds of the loop's time source.
    private(set) var deadline: Int64?

    /// Creates a client without connections.
    ///
    /// - Parameter bodyBytes: The maximum size of a response body, or of one line of a streamed response. The default
    ///   is enough for a full batch of commands.
    init(loop: EventLoop, bodyBytes: Int = 4 << 20) {
        self.bodyBytes = bodyBytes
        self.loop = loop
        unsafe multi = Self.isReady ? redlock_curl_multi_init(libcurl) : nil
        guard let multi = unsafe multi else { return }
        unsafe redlock_curl_set_handlers(
            libcurl, multi,
            { _, socket, events, context, _ in
                unsafe HTTPClient.from(context!).watch(socket, events: events)
                return 0
            },
            { _, milliseconds, context in
                unsafe HTTPClient.from(context!).wake(after: Int64(milliseconds))
                return 0
            }, Unmanaged.passUnretained(self).toOpaque())
    }

    deinit {
        precondition(sockets.isEmpty, "a client must be closed before it is released")
        close()
    }

    private static func from(_ context: UnsafeMutableRawPointer) -> HTTPClient {
        unsafe Unmanaged<HTTPClient>.fromOpaque(context).takeUnretainedValue()
    }
}

// MARK: - Requests

extension HTTPClient {
    /// Queues a request, which is sent when ``work()`` is next called.
    ///
    /// - Parameters:
    ///   - body: The body of a POST; nil for a GET.
    ///   - limit: The request timeout; nil for no limit.
    ///   - line: If set, the response is streamed, and this callback receives each line.
    ///   - completion: Called once on the event loop, unless the request is cancelled.
    func send(
        _ path: String, body: String?, to server: Server, within limit: Nanoseconds? = nil,
        line: (([UInt8]) -> Void)? = nil,
        completion: @escaping (Result<Response, Failure>) -> Void
    ) -> RequestID {
        lastRequest += 1
        let id = RequestID(number: lastRequest)
        // If libcurl is out of memory, the request never completes. The node timeouts then close the connection.
        guard let multi = unsafe multi, let easy = libcurl.curl_easy_init() else { return id }
        let request = unsafe Request(easy, bodyBytes: bodyBytes, line: line, completion: completion)
        unsafe redlock_curl_set_text(libcurl, easy, CURLOPT_URL, server.url + path)
        // Stop libcurl from using signals, because signal handlers affect the whole process.
        unsafe redlock_curl_set_number(libcurl, easy, CURLOPT_NOSIGNAL, 1)
        unsafe redlock_curl_set_text(libcurl, easy, CURLOPT_PROXY, "")
        unsafe redlock_curl_set_number(libcurl, easy, CURLOPT_TCP_KEEPALIVE, 1)
        unsafe redlock_curl_set_number(libcurl, easy, CURLOPT_TCP_KEEPIDLE, Int(KeepAlive.idleSeconds))
        unsafe redlock_curl_set_number(libcurl, easy, CURLOPT_TCP_KEEPINTVL, Int(KeepAlive.intervalSeconds))
        // Use HTTP/1.1, so that cancelling a request closes its TCP connection. HTTP/2 would close only one stream.
        unsafe redlock_curl_set_number(libcurl, easy, CURLOPT_HTTP_VERSION, CURL_HTTP_VERSION_1_1)
        unsafe redlock_curl_close_on_exec(libcurl, easy)
        if let body { unsafe redlock_curl_set_body(libcurl, easy, body, body.utf8.count) }
        // The empty `Expect:` header stops libcurl from waiting for `100 Continue` before it sends a long body.
        // With `hasleader`, a member that is cut off rejects requests and ends watches, instead of leaving them open.
        request.setHeaders(
            ["Content-Type: application/json", "Expect:", "Grpc-Metadata-hasleader: true"]
                + (server.authorization.map { ["Authorization: \($0)"] } ?? []))
        request.setList([server.connectTo], option: CURLOPT_CONNECT_TO)
        if let limit {
            unsafe redlock_curl_set_number(libcurl, easy, CURLOPT_TIMEOUT_MS, Int(limit.millisecondsRoundedUp))
        }
        if let tls = server.tls { request.secure(by: tls, files: server.certificates) }
        unsafe redlock_curl_set_write(
            libcurl, easy,
            { bytes, size, count, context in
                let taken = unsafe UnsafeRawBufferPointer(start: bytes, count: size * count)
                return unsafe Unmanaged<Request>.fromOpaque(context!).takeUnretainedValue().take(taken)
            }, Unmanaged.passUnretained(request).toOpaque())
        requests[id] = request
        unsafe identifiers[easy] = id
        _ = unsafe libcurl.curl_multi_add_handle(multi, easy)
        return id
    }

    /// Cancels a request without calling its completion handler. Data that has not left this machine is discarded.
    func cancel(_ id: RequestID) {
        discardsUnsent = true
        remove(id)
        discardsUnsent = false
    }

    private func remove(_ id: RequestID) {
        guard let request = requests.removeValue(forKey: id) else { return }
        unsafe identifiers.removeValue(forKey: request.easy)
        _ = unsafe libcurl.curl_multi_remove_handle(multi, request.easy)
    }

    /// Cancels all requests and closes all connections.
    func close() {
        guard let multi = unsafe multi else { return }
        for id in Array(requests.keys) { cancel(id) }
        _ = unsafe libcurl.curl_multi_cleanup(multi)
        unsafe self.multi = nil
        for socket in sockets.values { socket.close() }
        sockets = [:]
    }
}

// MARK: - Work

extension HTTPClient {
    /// Whether libcurl's timer has expired, so that ``work()`` must be called.
    var isDue: Bool { deadline.map { $0 <= loop.time.nanoseconds } ?? false }

    /// Runs libcurl's timeout handling if its timer has expired.
    func work() {
        guard isDue else { return }
        deadline = nil
        act(on: CURL_SOCKET_TIMEOUT)
    }

    private func act(on socket: curl_socket_t) {
        var running: Int32 = 0
        // Pass no event flags, so that libcurl checks the socket's readiness itself.
        _ = unsafe libcurl.curl_multi_socket_action(multi, socket, 0, &running)
        deliverLines()
        var result = CURLE_OK
        while let multi = unsafe multi, let easy = unsafe redlock_curl_next_ended(libcurl, multi, &result) {
            guard let id = unsafe identifiers[easy], let request = requests[id] else { continue }
            let outcome = request.outcome(result)
            remove(id)
            request.completion(outcome)
        }
    }

    /// Delivers the buffered lines of streamed responses. Must not be called from a libcurl callback, because a line's
    /// receiver may cancel the request.
    private func deliverLines() {
        let ids = requests.filter { !$0.value.lines.isEmpty }.map { $0.key }
        for id in ids {
            while let request = requests[id], let line = request.lines.first {
                request.lines.removeFirst()
                request.line?(line)
            }
        }
    }

    private func watch(_ socket: Int32, events: Int32) {
        guard events != CURL_POLL_REMOVE else {
            sockets.removeValue(forKey: socket)?.close(discardUnsent: discardsUnsent)
            return
        }
        let writes = events & CURL_POLL_OUT != 0
        if let known = sockets[socket] { return known.change(writes: writes) }
        // If the socket cannot be registered with the event loop, the request stalls until the node timeout.
        sockets[socket] = try? ForeignSocket(socket, writes: writes, loop: loop) { [unowned self] in act(on: socket) }
    }

    private func wake(after milliseconds: Int64) {
        deadline = milliseconds < 0 ? nil : loop.time.nanoseconds + milliseconds * 1_000_000
    }
}

// MARK: - One request

extension HTTPClient {
    @safe fileprivate final class Request {
        let easy: UnsafeMutableRawPointer
        private var lists: [UnsafeMutablePointer<curl_slist>] = unsafe []
        private var body: [UInt8] = []
        private let bodyBytes: Int
        private var isTooLong = false
        /// libcurl's error buffer. It gives details that the error code lacks, such as why a certificate was rejected.
        private let cause = UnsafeMutablePointer<CChar>.allocate(capacity: Int(CURL_ERROR_SIZE))
        private let sends = UnsafeMutablePointer<Int32>.allocate(capacity: 1)
        /// The lines of a streamed response that have not been delivered yet.
        var lines: [[UInt8]] = []
        /// The callback for each line of a streamed response.
        let line: (([UInt8]) -> Void)?
        let completion: (Result<Response, Failure>) -> Void

        init(
            _ easy: UnsafeMutableRawPointer, bodyBytes: Int, line: (([UInt8]) -> Void)?,
            completion: @escaping (Result<Response, Failure>) -> Void
        ) {
            unsafe self.easy = unsafe easy
            self.bodyBytes = bodyBytes
            self.line = line
            self.completion = completion
            unsafe sends.initialize(to: 0)
            unsafe redlock_curl_count_sends(libcurl, easy, sends)
            unsafe cause.initialize(to: 0)
            unsafe redlock_curl_set_text(libcurl, easy, CURLOPT_ERRORBUFFER, cause)
        }

        deinit {
            unsafe libcurl.curl_easy_cleanup(easy)
            unsafe cause.deallocate()
            unsafe sends.deallocate()
            unsafe lists.forEach { unsafe libcurl.curl_slist_free_all($0) }
        }

        func setHeaders(_ texts: [String]) { setList(texts, option: CURLOPT_HTTPHEADER) }

        func setList(_ texts: [String], option: CURLoption) {
            var list: UnsafeMutablePointer<curl_slist>?
            for text in texts { unsafe list = libcurl.curl_slist_append(list, text) ?? list }
            guard let list = unsafe list else { return }
            unsafe lists.append(list)
            unsafe redlock_curl_set_list(libcurl, easy, option, list)
        }

        func secure(by tls: TLSSettings, files: Certificates?) {
            func set(_ option: CURLoption, _ bytes: [UInt8]?) {
                if let bytes { unsafe redlock_curl_set_bytes(libcurl, easy, option, bytes, bytes.count) }
            }
            if tls.acceptsAnyCertificate {
                unsafe redlock_curl_set_number(libcurl, easy, CURLOPT_SSL_VERIFYPEER, 0)
                unsafe redlock_curl_set_number(libcurl, easy, CURLOPT_SSL_VERIFYHOST, 0)
            }
            if tls.authorities != nil {
                // Clear libcurl's default CA paths, so that only the configured CAs are trusted.
                unsafe redlock_curl_set_text(libcurl, easy, CURLOPT_CAINFO, nil)
                unsafe redlock_curl_set_text(libcurl, easy, CURLOPT_CAPATH, nil)
            }
            set(CURLOPT_CAINFO_BLOB, files?.authorities)
            set(CURLOPT_SSLCERT_BLOB, files?.certificate)
            set(CURLOPT_SSLKEY_BLOB, files?.key)
        }

        /// Buffers received bytes, and returns the number accepted. A short count makes libcurl abort the transfer.
        func take(_ bytes: UnsafeRawBufferPointer) -> Int {
            guard body.count + bytes.count <= bodyBytes else {
                isTooLong = true
                return 0
            }
            unsafe body.append(contentsOf: bytes)
            guard line != nil else { return bytes.count }
            while let end = body.firstIndex(of: UInt8(ascii: "\n")) {
                lines.append(Array(body[..<end]))
                body.removeFirst(end + 1)
            }
            return bytes.count
        }

        func outcome(_ result: CURLcode) -> Result<Response, Failure> {
            if isTooLong {
                return .failure(Failure(reason: "the response is longer than \(bodyBytes >> 10) KiB"))
            }
            guard result == CURLE_OK else {
                let cause = unsafe String(cString: cause).printable
                var reason = cause.contains("SSL") ? cause : unsafe String(cString: libcurl.curl_easy_strerror(result)!)
                if result == CURLE_GOT_NOTHING { reason += "; if the server expects TLS, add ?ca=FILE" }
                if result == CURLE_SSL_CONNECT_ERROR {
                    reason += "; if the server does not use TLS, remove the TLS options"
                }
                return .failure(
                    Failure(reason: reason, isRefused: unsafe redlock_curl_was_refused(libcurl, easy, result) != 0))
            }
            let date = unsafe redlock_curl_date(libcurl, easy)
            return .success(
                Response(
                    status: Int(unsafe redlock_curl_status(libcurl, easy)),
                    date: UInt32(exactly: date).map { Int64($0) },
                    body: body, wasRepeated: unsafe sends.pointee > 1))
        }
    }
}
#endif
