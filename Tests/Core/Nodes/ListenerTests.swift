import RedlockSimulation
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// The subscription connection of one node.
@Suite(.throttled(.computation))
struct ListenerTests {
    private static let policy = Policy(Parameters(nodes: 1))
    private let connection = ConnectionID(number: 1)

    private func context(_ seconds: Int64) -> Context {
        Context(now: Instant(nanoseconds: 0) + .seconds(seconds), policy: Self.policy, generator: SplitMix64(seed: 1))
    }

    private func connect(_ listener: inout Listener, at seconds: Int64) {
        listener.connect(connection, until: context(seconds).now + .seconds(1))
        _ = listener.recordConnection(connection, at: context(seconds).now)
    }

    /// The connection fails, or is never made. Returns the pause before the next dial.
    @discardableResult
    private func fail(_ listener: inout Listener, at seconds: Int64) -> Nanoseconds {
        var now = context(seconds)
        if listener.connection == nil { listener.connect(connection, until: now.now + .seconds(1)) }
        listener.backOff(at: &now)
        return listener.deadline - now.now
    }

    @Test("A confirmation never answers a subscription of an earlier connection", arguments: [false, true])
    func earlierSubscription(isClosed: Bool) {
        var listener = Listener()
        let (old, new) = (ContentionID(index: 0, generation: 1), ContentionID(index: 1, generation: 2))
        connect(&listener, at: 0)
        listener.recordSubscription(for: old)
        if isClosed { listener.close(at: context(0).now) } else { fail(&listener, at: 0) }
        connect(&listener, at: 1)
        listener.recordSubscription(for: new)
        let answered = listener.takeAnswered()
        #expect(answered == new)
    }

    @Test("The pause before a dial grows with each failure, and starts over when a lasting connection is closed")
    func pauses() {
        var listener = Listener()
        let pauses = (10..<14).map { fail(&listener, at: $0) }
        #expect(pauses.last ?? .zero >= Limits.firstReconnectDelay * 4)
        connect(&listener, at: 20)
        listener.close(at: context(21).now)
        let pause = fail(&listener, at: 22)
        #expect(pause <= Limits.firstReconnectDelay)
    }

    @Test("A connection for subscriptions is given up after the connect timeout")
    func connectTimeout() {
        playWaiter(listening: 0..<4) { script, _ in
            script.advance(by: .milliseconds(999))
            #expect(script.isBeingListenedTo(4))
            script.advance(by: .milliseconds(1))
            #expect(!script.isBeingListenedTo(4))
        }
    }
}
