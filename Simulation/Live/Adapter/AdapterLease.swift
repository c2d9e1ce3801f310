internal import Redlock
internal import RedlockPlatform

/// One lock request to an ``Adapter`` and, once granted, the lease. The holder relies on the lease until the adapter
/// program reports a loss, or until the validity that the program reported has expired.
final class AdapterLease: LeaseUnderTest {
    enum Event: String {
        case granted, busy, failed, renewed, lost
    }

    /// The validity of a lease whose end the program does not name. It is longer than any run.
    static let longestValidity = Duration.seconds(7 * 86_400)
    /// How often a holder looks whether its lease is over.
    private static let lossInterval = Duration.milliseconds(2)

    private struct State {
        var answer: Event?
        var validUntil = ContinuousClock.now
        var isLost = false
        var isReleased = false
    }

    private let state = Locked(State())
    private let answers = AsyncStream<Event>.makeStream()
    private let sendRelease: @Sendable () -> Void

    init(sendRelease: @escaping @Sendable () -> Void) { self.sendRelease = sendRelease }

    var fencingTokenIfAny: Int64? { nil }
    var validUntil: ContinuousClock.Instant { state.withLock { $0.validUntil } }
    var remaining: Duration { state.withLock { $0.isLost ? .zero : max($0.validUntil - .now, .zero) } }

    /// Takes what the program has said. Returns false if that does not fit what it has said before.
    func take(_ event: Event, validUntil end: ContinuousClock.Instant) -> Bool {
        state.withLock { state in
            switch (event, state.answer) {
            case (.granted, nil), (.busy, nil), (.failed, nil):
                state.answer = event
                state.validUntil = end
                answers.continuation.yield(event)
            // A holder whose lease has run out has stopped.
            case (.renewed, .granted): if .now < state.validUntil { state.validUntil = max(state.validUntil, end) }
            case (.lost, .granted): state.isLost = true
            default: return false
            }
            return true
        }
    }

    func waitForGrant() async throws {
        guard let answer = await answers.stream.first(where: { _ in true }) else { throw CancellationError() }
        guard answer == .granted else {
            throw RedlockError(answer == .busy ? .heldByAnother : .unavailable, answer.rawValue)
        }
    }

    func waitForLoss() async -> RedlockError? {
        while case let state = state.withLock({ $0 }), !state.isReleased {
            if state.isLost { return RedlockError(.lost, "the library reported the loss") }
            if state.validUntil <= .now { return RedlockError(.lost, "the lease expired") }
            try? await Task.sleep(for: Self.lossInterval)
        }
        return nil
    }

    func extend(ttl: Duration?) throws(RedlockError) -> ContinuousClock.Instant {
        throw RedlockError(.notExtended, "cannot extend the lease manually: the adapter handles renewal")
    }

    func release() -> Bool {
        state.withLock { $0.isReleased = true }
        sendRelease()
        return remaining > .zero
    }
}
