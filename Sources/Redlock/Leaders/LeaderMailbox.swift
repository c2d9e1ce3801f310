internal import RedlockCore
internal import RedlockIO
internal import RedlockPlatform

/// Passes the latest leadership of a lock from the event loop to one reader.
final class LeaderMailbox: Sendable {
    private struct State {
        var latest: Redlock.Leadership?
        var lastTaken: Redlock.Leadership?
        var isFinished = false
        var reader: Suspension?

        var isReady: Bool { isFinished || latest != lastTaken }
    }

    let key: ResourceKey
    private let state = Locked(State())

    init(for key: ResourceKey) { self.key = key }

    func put(_ leadership: Redlock.Leadership) { update { $0.latest = leadership } }

    func finish() { update { $0.isFinished = true } }

    private func update(_ change: (inout State) -> Void) {
        let reader = state.withLock { state in
            change(&state)
            return state.isReady ? state.reader.take() : nil
        }
        reader?.resume()
    }

    /// Waits until the leadership differs from the one that was taken last. Returns nil if the wait is interrupted.
    func next(on time: any TimeSource) async -> Redlock.Leadership? {
        while !WaitScope.isInterrupted {
            let (change, isFinished) = state.withLock { state in
                (exchange(&state.lastTaken, with: state.latest) == state.latest ? nil : state.latest, state.isFinished)
            }
            if isFinished { return nil }
            if let change { return change }
            await WaitScope.suspend(on: time, interrupt: { self.finish() }) { reader in
                let isReady = state.withLock { state in
                    if !state.isReady { state.reader = reader }
                    return state.isReady
                }
                if isReady { reader.resumeHere() }
            }
        }
        return nil
    }
}
