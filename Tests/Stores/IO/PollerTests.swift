import RedlockPlatform
import RedlockTestSupport
import Testing

/// `make test` runs these on epoll, and `make test-portable` on poll.
@Suite("The poller", .throttled(.tasks))
final class PollerTests: @unchecked Sendable {
    private let poller: Poller
    private var descriptors: [Int32] = []

    init() throws { poller = try #require(Poller()) }

    deinit {
        poller.destroy()
        for descriptor in descriptors { close(descriptor) }
    }

    /// A socket that has a byte to read.
    private func readableSocket() throws -> Int32 {
        let (socket, peer) = try #require(makeSocketPair())
        descriptors += [socket, peer]
        try #require(unsafe write(peer, "x", 1) == 1)
        return socket
    }

    private func events(atMost capacity: Int = 8, blocks: Bool = false) -> [UInt64: Bool] {
        unsafe withUnsafeTemporaryAllocation(of: Poller.Event.self, capacity: capacity) { buffer in
            var events: [UInt64: Bool] = [:]
            for index in unsafe 0..<poller.wait(.init(rebasing: buffer[..<capacity]), blocks: blocks) {
                let event = unsafe Poller.meaning(of: buffer[index])
                events[event.number] = event.isWritable
            }
            return events
        }
    }

    private func wait(for number: UInt64) {
        while events(blocks: true)[number] == nil { poller.takeWakeUp() }
    }

    @Test("reports a socket as writable only if that was asked for, and not after its removal")
    func interests() throws {
        let socket = try readableSocket()
        #expect(poller.add(socket, as: 7, writes: false))
        #expect(events() == [7: false])
        #expect(poller.change(socket, as: 7, writes: true))
        #expect(events() == [7: true])
        #expect(poller.remove(socket))
        #expect(events().isEmpty)
    }

    @Test("reports each ready socket in turn if the buffer is too small for all")
    func fairness() throws {
        for number in UInt64(2)..<7 { #expect(poller.add(try readableSocket(), as: number, writes: false)) }
        #expect(Set((0..<3).flatMap { _ in events(atMost: 2).keys }) == Set(2..<7))
    }

    @Test("reports wake-ups until they are taken")
    func wakeUps() {
        for _ in 0..<1_000 { poller.wake() }
        #expect(events(blocks: true) == [Poller.wakeUp: false])
        poller.takeWakeUp()
        #expect(events().isEmpty)
    }

    @Test("reports the timer once, and not before its time")
    func timer() {
        let time = readClock(continuousClockID) + 2_500_000
        poller.setTimer(at: time)
        wait(for: Poller.timerExpiry)
        #expect(readClock(continuousClockID) >= time)
        poller.takeTimerExpiry()
        #expect(events().isEmpty)
    }

    /// No event says that a thread has begun to wait. In some of the rounds it has.
    @Test("gives a new socket or time to a thread that waits already", arguments: [false, true])
    func changes(isTimer: Bool) async throws {
        let socket = try readableSocket()
        for _ in 0..<100 {
            let starts = Monitor(false)
            async let waiter: Void = onOwnThread { [self] in
                starts.update { $0 = true }
                wait(for: isTimer ? Poller.timerExpiry : 7)
            }
            await onOwnThread { [self] in
                _ = starts.wait { $0 ? true : nil }
                if isTimer { poller.setTimer(at: 0) } else { _ = poller.add(socket, as: 7, writes: false) }
            }
            await waiter
            if isTimer { poller.takeTimerExpiry() } else { #expect(poller.remove(socket)) }
        }
    }
}
