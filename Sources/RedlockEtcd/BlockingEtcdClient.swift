#if Etcd
internal import RedlockIO
internal import RedlockJSON
internal import RedlockPlatform

/// An etcd client that sends one request at a time, and blocks until the response arrives.
final class BlockingEtcdClient: @unchecked Sendable {
    /// The timeout of one request, in nanoseconds.
    private static let timeout: Int64 = 10_000_000_000
    /// The number of keys in a page of a scan.
    static let pageKeys = 2_000...50_000
    /// The number of pages into which a scan divides a large range.
    static let pagesPerScan = 8
    /// The maximum size of a response: enough for the largest page of the longest keys.
    private static let bodyBytes = pageKeys.upperBound * 2_048

    private let loop: EventLoop
    /// The HTTP client, which must be used only on the event loop.
    private let client: HTTPClient
    private let search: EtcdSearch
    private var session: EtcdSession?
    private let answers = Monitor<ArraySlice<EtcdSession.Answer>>([])

    init(with address: NodeAddress) throws(EtcdFailure) {
        if let failure = libcurlLibrary.failure { throw EtcdFailure(text: failure) }
        do throws(EventLoop.SystemError) {
            loop = try EventLoop()
            client = HTTPClient(loop: loop, bodyBytes: Self.bodyBytes)
            search = EtcdSearch(
                client, for: address, resolvers: address.members.map { [loop] in Resolver($0, loop: loop) })
            try loop.start(
                onTimer: {},
                onIteration: { [client, loop] in
                    client.work()
                    if let deadline = client.deadline { loop.wake(at: deadline) }
                })
        } catch {
            throw EtcdFailure(text: error.description)
        }
    }

    /// Connects to a member of the cluster.
    func open() throws(EtcdFailure) {
        _ = try answer {
            self.search.begin { result in
                self.session = try? result.get().session
                self.finish(result.map { EtcdSession.Response(value: $0.answer, date: $0.date) })
            }
        }
    }

    private func ask(_ path: String, request: JSON) throws(EtcdFailure) -> EtcdSession.Response {
        try answer { self.session?.ask(path, request: request, self.finish) }
    }

    /// Passes the pairs whose keys have this prefix to `receive`, page by page. Stops early if `receive` returns false.
    ///
    /// For each page, etcd visits all keys up to the end of the range. With pages of a fixed size, a scan would take
    /// quadratic time. So the pages grow with the number of keys.
    ///
    /// - Returns: Whether `receive` accepted all pages.
    func scan(
        prefix: [UInt8], receive: ([EtcdPair]) -> Bool
    ) throws(EtcdFailure) -> Bool {
        var start = prefix
        let end = EtcdKeys.end(of: prefix)
        var limit = Self.pageKeys.lowerBound
        while true {
            let request = EtcdRequest.range(start, to: end, limit: limit, keysOnly: true)
            let page = try ask("/v3/kv/range", request: request).value
            let pairs = page.elements(of: "kvs").compactMap { EtcdPair($0) }
            guard receive(pairs) else { return false }
            guard pairs.count == limit, let last = pairs.last else { return true }
            start = last.key + [0]
            let share = Int(clamping: page.integer("count") ?? 0) / Self.pagesPerScan
            limit = min(max(limit, share), Self.pageKeys.upperBound)
        }
    }

    private func finish(_ answer: EtcdSession.Answer) { answers.update { $0.append(answer) } }

    private func answer(
        to question: @escaping @Sendable () -> Void
    ) throws(EtcdFailure) -> EtcdSession.Response {
        loop.perform(question)
        let answer = answers.wait(atMost: Self.timeout) { $0.popFirst() }
        return try (answer ?? .failure(EtcdFailure(text: "the server did not answer in time"))).get()
    }

    func end() {
        loop.perform {
            self.search.close()
            self.loop.stop()
            self.client.close()
        }
    }
}
#endif
