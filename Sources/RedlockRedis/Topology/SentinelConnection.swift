internal import RedlockCore
internal import RedlockIO

/// The connections to one Sentinel: one for queries, and optionally one for failover announcements. They stay open, so
/// that looking up the primary again normally needs no new connections.
final class SentinelConnection {
    /// A finished query, kept so that its connection can be reused.
    private var spare: Query?
    private var subscription: Query?
    private var isRetired = false
    /// The order of the name's addresses. It is never reset, so each new query connection tries the next Sentinel.
    private let addressOrder = AddressOrder()

    /// Sends the commands in `questions` to the Sentinel. Pass the same commands in each call, because a ``Query`` is
    /// reused and always sends its original commands. The caller has exclusive use of the returned query until
    /// ``putBack(_:)``.
    ///
    /// - Parameter onSwitch: Receives the Sentinel's failover announcements. If nil, no subscription is opened.
    func ask(
        _ questions: [[[UInt8]]], at address: NodeAddress, by connectors: Connectors, onSwitch: (([Reply]) -> Void)?,
        answer: @escaping Query.Completion
    ) -> Query {
        // If the query connection has closed or stopped replying, reopen the subscription too, because the same fault
        // may have broken it.
        if exchange(&isRetired, with: false) || spare?.isIdle == false { close() }
        if let onSwitch, subscription?.isClosed != false {
            subscription = Query([["SUBSCRIBE", "+switch-master"].words], at: address, by: connectors)
            subscription?.start(onMessage: onSwitch) { _ in }
        }
        if let query = spare.take() {
            query.askAgain(answer: answer)
            return query
        }
        let query = Query(questions, at: address, by: connectors, order: addressOrder)
        query.start(onMessage: { _ in }, answer: answer)
        return query
    }

    func putBack(_ query: Query) { exchange(&spare, with: query)?.close() }

    /// Makes the next lookup open new connections. Call this if the Sentinel is cut off or names no primary, because
    /// the same address may also lead to other Sentinels, as a Kubernetes Service does.
    func retire() { isRetired = true }

    func close() {
        spare.take()?.close()
        subscription.take()?.close()
    }
}
