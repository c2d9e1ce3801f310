/// Resolves one node's host name on another thread, because `getaddrinfo` may block for many seconds. Each resolver has one
/// lookup at a time, and a new call joins the lookup that is running.
package struct Resolver {
    package typealias Outcome = Result<[SocketAddress], SocketAddress.ResolveError>

    private let endpoint: NodeAddress.Endpoint
    private let lookups: BlockingWork<Outcome>

    package init(_ endpoint: NodeAddress.Endpoint, loop: EventLoop) {
        self.endpoint = endpoint
        lookups = BlockingWork(loop: loop)
    }

    /// Answers at once for addresses and paths, and later for names. A new call replaces an earlier one that was not
    /// answered.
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

    /// Drops the answer of the running lookup.
    package func cancel() { lookups.cancel() }
}
