internal import RedlockCore
internal import RedlockIO

/// A connection to one Sentinel that stays open between lookups, so that a confirmation need not dial every Sentinel.
final class SentinelConnection {
    private var query: Query?

    /// Asks the questions, which must be the same in each call. A connection that has ended, or that still owes an answer, is replaced.
    func ask(
        _ questions: [[[UInt8]]], at address: NodeAddress, by connectors: Connectors, answer: @escaping Query.Completion
    ) {
        if let query, query.isIdle { return query.askAgain(answer: answer) }
        close()
        query = Query(questions, at: address, by: connectors)
        query?.start(onMessage: { _ in }, answer: answer)
    }

    func close() { query.take()?.close() }
}
