/// Resolves one node's host name on another thread, because `getaddrinfo` may block for many seconds. A resolver runs
/// one lookup at a time; a call during that lookup shares its result.
package struct Resolver {
    package typealias Outcome = Result<[SocketAddress], SocketAddress.ResolveError>

    private let endpoint: NodeAddress.Endpoint
    private let lookups: BlockingWork<Outcome>

    package init(_ endpoint: NodeAddress.Endpoint, loop: EventLoop) {
        self.endpoint = endpoint
        lookups = BlockingWork(loop: loop)
    }

    /// Passes the node's addresses to `answer`, immediately if no DNS lookup is needed. Replaces the pending callback
    /// of an earlier call.
    package func resolve(_ answer: @escaping (Outcome) -> Void) {
        switch endpoint {
        case .unix(let path): answer(.success([SocketAddress(path: path)]))
        case .tcp(let host, let port):
            if case .success(let addresses) = SocketAddress.resolve(host: host, port: port, numeric: true) {
                return answer(.success(addresses))
            }
            lookups.run(
                { SocketAddress.resolve(host: host, port: port, numeric: false) },
                or: { .failure(SocketAddress.ResolveError(description: "\(host): \($0)")) }, answer: answer)
        }
    }

    /// Discards the pending callback. The DNS lookup itself keeps running.
    package func cancel() { lookups.cancel() }
}
