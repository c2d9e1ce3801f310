#if Etcd
internal import RedlockJSON
internal import RedlockPlatform
internal import RedlockText
internal import RedlockCore
internal import RedlockIO

/// Sends requests to one etcd member, and authenticates if the address includes a user.
final class EtcdSession {
    struct Response {
        var value: JSON
        /// The server's clock, in seconds since 1970.
        var date: Int64?
        /// Whether the request was sent twice, so that ``value`` may describe the effect of the first copy.
        var wasRepeated = false
    }

    typealias Answer = Result<Response, EtcdFailure>

    private let client: HTTPClient
    private var user: String?
    private var password: String?
    private var server: HTTPClient.Server
    private var requests: Set<HTTPClient.RequestID> = []
    private var isClosed = false
    /// The callbacks that wait for the authentication in flight. They share one request, because the server needs 0.1 s
    /// to check a password.
    private var signingIn: [(Result<Void, EtcdFailure>) -> Void] = []
    /// Returns the request timeout; nil for no limit.
    var timeLimit: () -> Nanoseconds? = { nil }

    /// Creates a session for one cluster member. No connection is opened until the first request.
    ///
    /// - Parameter numericHost: The IP address to connect to; nil to let libcurl resolve the host name.
    init(_ client: HTTPClient, to address: NodeAddress, member: NodeAddress.Endpoint, at numericHost: String? = nil) {
        self.client = client
        user = address.user
        password = address.password
        guard case .tcp(let host, let port) = member else { preconditionFailure("etcd has no Unix socket") }
        let named = NodeAddress.Endpoint.tcp(host: address.tls?.certificateName(of: host) ?? host, port: port)
        let dialled = NodeAddress.Endpoint.tcp(host: numericHost ?? host, port: port)
        server = HTTPClient.Server(
            url: "\(address.tls == nil ? "http" : "https")://\(named)",
            connectTo: "::\(dialled)", tls: address.tls,
            certificates: try? address.tls.map(Certificates.cache.latest))
    }

    /// Creates an ``EtcdSession`` with the same member and credentials as `other`.
    init(_ client: HTTPClient, beside other: EtcdSession) {
        self.client = client
        user = other.user
        password = other.password
        server = other.server
    }

    /// Returns a session with the same member and auth token, whose requests can be cancelled separately.
    func copy() -> EtcdSession { EtcdSession(client, beside: self) }

    /// Whether the client authenticates as a user. A client without a user works only if the cluster does not check
    /// permissions.
    var hasUser: Bool { user != nil }

    /// Stores new credentials for the next authentication.
    func use(_ address: NodeAddress) {
        user = address.user
        password = address.password
    }

    deinit {
        precondition(requests.isEmpty, "a session must be closed before it is released")
    }

    /// Cancels all requests without calling their callbacks. Unsent data is discarded.
    func close() {
        isClosed = true
        timeLimit = { nil }
        for request in requests { client.cancel(request) }
        requests = []
        signingIn = []
    }

    /// Sends a request that costs the member almost nothing. Any response counts as a success.
    func ping(_ done: @escaping (Result<HTTPClient.Response, EtcdFailure>) -> Void) {
        send("/version", request: nil, line: nil, completion: done)
    }

    /// Adds the likely cause to a failure of the first request, if the member is healthy and only its gateway is not.
    ///
    /// The JSON gateway is a client of its own member, and presents the server's certificate. `/health` bypasses it.
    func explain(_ failure: EtcdFailure, _ done: @escaping (EtcdFailure) -> Void) {
        guard failure.status == .unavailable, server.tls != nil else { return done(failure) }
        send("/health", request: nil, line: nil) { result in
            var failure = failure
            if (try? result.get())?.status == 200 {
                failure.text =
                    "etcd is healthy, but its JSON gateway cannot connect to it (\(failure.text)); the gateway uses the "
                    + "server's certificate as a client, so give that certificate the extended key usage clientAuth, "
                    + "from an authority in --trusted-ca-file"
            }
            done(failure)
        }
    }

    /// Authenticates, if the address includes a user.
    func signIn(_ done: @escaping (Result<Void, EtcdFailure>) -> Void) {
        guard let user else { return done(.success(())) }
        guard !isClosed else { return }
        signingIn.append(done)
        guard signingIn.count == 1 else { return }
        func end(_ result: Result<Void, EtcdFailure>) {
            for done in exchange(&signingIn, with: []) { done(result) }
        }
        // Drop the old auth token, because etcd rejects any request with an expired token, even a request to
        // authenticate.
        server.authorization = nil
        let request = JSON.record(["name": .string(user), "password": .string(password ?? "")])
        post("/v3/auth/authenticate", request: request) { [self] answer in
            if case .failure(let failure) = answer {
                // Authentication is not enabled. An operator may give the clients their passwords first.
                if failure.status == .failedPrecondition { return end(.success(())) }
                if failure.status == .invalidArgument, !failure.isSignedOut {
                    return end(.failure(EtcdFailure(text: "wrong user or password", kind: .denied)))
                }
            }
            end(
                answer.flatMap { response in
                    guard case .string(let token)? = response.value["token"], !token.utf8.contains(where: { $0 < 0x20 })
                    else {
                        return .failure(EtcdFailure(text: "etcd returned no valid authentication token"))
                    }
                    server.authorization = token
                    return .success(())
                })
        }
    }

    /// Sends a request. If the auth token has expired, authenticates again and retries once.
    func ask(_ path: String, request: JSON, _ answered: @escaping (Answer) -> Void) {
        func postSignedIn() {
            signIn { [self] result in
                if case .failure(let failure) = result { return answered(.failure(failure)) }
                post(path, request: request, answered)
            }
        }
        guard signingIn.isEmpty else { return postSignedIn() }
        post(path, request: request) { [self, token = server.authorization] answer in
            guard case .failure(let failure) = answer, failure.isSignedOut else { return answered(answer) }
            let hasNewToken = signingIn.isEmpty && server.authorization != token
            if hasNewToken { post(path, request: request, answered) } else { postSignedIn() }
        }
    }

    private func post(_ path: String, request: JSON, _ answered: @escaping (Answer) -> Void) {
        send(path, request: request, line: nil) { result in
            answered(
                result.flatMap { response in
                    EtcdAnswer.read(response.body, status: response.status).map {
                        Response(value: $0, date: response.date, wasRepeated: response.wasRepeated)
                    }
                })
        }
    }

    /// Requests a streamed response, and calls `part` for each message until the stream ends.
    func follow(
        _ path: String, request: JSON, _ part: @escaping (JSON) -> Void, ended: @escaping (EtcdFailure) -> Void
    ) {
        send(path, request: request) { line in
            switch EtcdAnswer.read(line, status: 200) {
            case .success(let value): part(value["result"] ?? .null)
            case .failure(let failure): ended(failure)
            }
        } completion: { result in
            let response: HTTPClient.Response
            switch result {
            case .success(let received): response = received
            case .failure(let failure): return ended(failure)
            }
            // If etcd fails before the first message, it sends an error without a trailing newline. The line callback
            // receives only complete lines, so look for that error in the response body.
            if case .failure(let failure) = EtcdAnswer.read(response.body, status: response.status),
                response.status != 200
            {
                return ended(failure)
            }
            ended(EtcdFailure(text: "the server closed the connection", kind: .unreachable))
        }
    }

    private func send(
        _ path: String, request: JSON?, line: (([UInt8]) -> Void)?,
        completion: @escaping (Result<HTTPClient.Response, EtcdFailure>) -> Void
    ) {
        guard !isClosed else { return }
        var id: HTTPClient.RequestID?
        id = client.send(path, body: request?.text, to: server, within: line == nil ? timeLimit() : nil, line: line) {
            [self] result in
            if let id { requests.remove(id) }
            completion(
                result.mapError {
                    EtcdFailure(text: $0.reason.printable, kind: $0.isRefused ? .refused : .unreachable)
                })
        }
        if let id { requests.insert(id) }
    }
}

extension EtcdSession {
    /// Collects the warnings that only `redlock doctor` needs. Checks for which this user lacks permission are skipped.
    func askForRemarks(revision: Int64, _ done: @escaping ([ServerInfo.Remark]) -> Void) {
        ask("/v3/maintenance/status", request: .object([])) { [self] answer in
            let status = (try? answer.get().value) ?? .null
            guard revision > EtcdCluster.revisionsBeforeCompaction else {
                return done(EtcdCluster.remarks(status: status, hasAllHistory: false))
            }
            ask("/v3/kv/range", request: EtcdRequest.firstRevision(of: EtcdKeys.marker)) { answer in
                done(EtcdCluster.remarks(status: status, hasAllHistory: (try? answer.get()) != nil))
            }
        }
    }
}
#endif
