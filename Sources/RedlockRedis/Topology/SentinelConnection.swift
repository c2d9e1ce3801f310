internal import RedlockCore
internal import RedlockIO

/// The connections to one Sentinel that stay open between lookups, so that a confirmation need not dial every Sentinel.
final class SentinelConnection {
    /// The query that no lookup is using.
    private var spare: Query?
    private var subscription: Query?

    /// Asks the questions, which must be the same in each call. The caller has the query to itself until ``putBack(_:)``.
    ///
    /// - Parameter onSwitch: Gets the Sentinel's announcements of failovers. Nil for no subscription.
    func ask(
        _ questions: [[[UInt8]]], at address: NodeAddress, by connectors: Connectors, onSwitch: (([Reply]) -> Void)?,
        answer: @escaping Query.Completion
    ) -> Query {
        // Whatever has ended or silenced one connection may have silenced the other too.
        if spare?.isIdle == false { close() }
        if let onSwitch, subscription?.isClosed != false {
            subscription = Query([["SUBSCRIBE", "+switch-master"].words], at: address, by: connectors)
            subscription?.start(onMessage: onSwitch) { _ in }
        }
        if let query = spare.take() {
            query.askAgain(answer: answer)
            return query
        }
        let query = Query(questions, at: address, by: connectors)
        query.start(onMessage: { _ in }, answer: answer)
        return query
    }

    func putBack(_ query: Query) { exchange(&spare, with: query)?.close() }

    func close() {
        spare.take()?.close()
        subscription.take()?.close()
    }
}
