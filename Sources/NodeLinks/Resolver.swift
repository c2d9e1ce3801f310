internal import Platform

/// Resolves one node's host name on another thread, because `getaddrinfo` may block for many seconds. There is one
/// lookup at a time. A reconnect joins the lookup that is running.
package final class Resolver {
    package typealias Outcome = Result<[SocketAddress], SocketAddress.ResolveError>

    private let endpoint: NodeAddress.Endpoint
    private let loop: EventLoop
    private var isLookingUp = false
    private var waiting: ((Outcome) -> Void)?

    package init(_ endpoint: NodeAddress.Endpoint, loop: EventLoop) {
        self.endpoint = endpoint
        self.loop = loop
    }

    /// Answers at once for addresses and paths, and later for names. A new call replaces an earlier one that was not
    /// answered.
    package func resolve(_ answer: @escaping (Outcome) -> Void) {
        loop.preconditionInTurn()
        guard case .tcp(let host, let port) = endpoint else {
            if case .unix(let path) = endpoint { answer(.success([SocketAddress(path: path)])) }
            return
        }
        if case .success(let addresses) = SocketAddress.resolve(host: host, port: port, numeric: true) {
            answer(.success(addresses))
            return
        }
        waiting = answer
        guard !isLookingUp else { return }
        isLookingUp = true
        let lookup = Lookup(resolver: self)
        do throws(ThreadError) {
            try startThread { [loop] in
                let outcome = SocketAddress.resolve(host: host, port: port, numeric: false)
                loop.perform { lookup.resolver.finish(outcome) }
            }
        } catch {
            finish(.failure(SocketAddress.ResolveError(description: "\(host): \(error)")))
        }
    }

    /// Drops the answer of the running lookup.
    package func cancel() {
        waiting = nil
    }

    private func finish(_ outcome: Outcome) {
        isLookingUp = false
        let answer = waiting
        waiting = nil
        answer?(outcome)
    }

    /// Passes the resolver through the lookup's thread, which does not touch it, back to a turn of the loop.
    private struct Lookup: @unchecked Sendable {
        let resolver: Resolver
    }
}
