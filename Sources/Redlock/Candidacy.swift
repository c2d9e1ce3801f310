internal import Platform

/// Whether a process still stands for election in ``Redlock/lead(_:ttl:pause:candidacy:isolation:_:)``.
///
/// Cancelling the task of `lead` also cancels a term that runs. For a graceful shutdown, withdraw the candidacy instead:
///
/// ```swift
/// let candidacy = Candidacy()
/// async let leading: Void = redlock.lead("scheduler", candidacy: candidacy) { term in
///     while !candidacy.isWithdrawn, !Task.isCancelled { try await plan(term.fencingToken) }
/// }
/// // At the shutdown:
/// candidacy.withdraw()
/// try await leading
/// ```
///
/// Several calls of `lead` may share one candidacy.
public final class Candidacy: Sendable {
    private struct State {
        var isWithdrawn = false
        var waits: Set<Task<Lease, any Error>> = []
    }

    private let state = Locked(State())

    /// Creates a candidacy that is not withdrawn.
    public init() {}

    /// Whether ``withdraw()`` was called.
    public var isWithdrawn: Bool { state.withLock { $0.isWithdrawn } }

    /// Ends the candidacy for good. If `lead` waits for a term, it returns at once. If a term runs, its body is not cancelled
    /// and keeps the lock; `lead` returns when the body has ended.
    public func withdraw() {
        let waits = state.withLock { state in
            state.isWithdrawn = true
            return state.waits
        }
        for wait in waits { wait.cancel() }
    }

    /// Runs the wait for a term, and cancels it at a withdrawal.
    ///
    /// - Returns: Nil if the candidacy is withdrawn.
    func standBy(_ wait: @escaping @Sendable () async throws -> Lease) async throws -> Lease? {
        try Task.checkCancellation()
        let waiting = state.withLock { state in
            state.isWithdrawn ? nil : state.waits.insert(Task { try await wait() }).memberAfterInsert
        }
        guard let waiting else { return nil }
        defer { state.withLock { _ = $0.waits.remove(waiting) } }
        do {
            return try await withTaskCancellationHandler {
                try await waiting.value
            } onCancel: {
                waiting.cancel()
            }
        } catch is CancellationError where !Task.isCancelled {
            return nil
        }
    }
}
