import Dispatch
import RedlockHost
import RedlockPlatform
import RedlockTestSupport
import Testing

@testable import RedlockIO

@Suite("The event loop", .throttled(.tasks))
struct EventLoopTests {
    @Test("No wake-up of many threads is lost")
    func wakeUps() async throws {
        let loop = try EventLoop()
        let (posted, taken) = (Locked(0), Locked(0))
        try loop.start(onTimer: {}, onIteration: { taken.withLock { $0 = posted.withLock { $0 } } })
        await onOwnThread {
            DispatchQueue.concurrentPerform(iterations: 4) { _ in
                for _ in 0..<5_000 {
                    posted.withLock { $0 += 1 }
                    loop.wakeNow()
                }
            }
        }
        try await eventually("the last iteration") { taken.withLock { $0 } == 20_000 }
        try await loop.evaluate { loop.stop() }
    }

    @Test("A request after the end does not keep the loop alive")
    func afterTheEnd() async throws {
        weak var gone: EventLoop?
        do {
            let loop = try EventLoop()
            gone = loop
            try loop.start(onTimer: {}, onIteration: {})
            try await loop.evaluate { loop.stop() }
            loop.perform { loop.wakeNow() }
        }
        // The loop's thread releases the loop when it ends.
        for _ in 0..<1_000 where gone != nil { try await Task.sleep(for: .milliseconds(5)) }
        #expect(gone == nil)
    }

    @Test("The timer fires once, and an earlier time replaces a later one")
    func timer() async throws {
        let loop = try EventLoop()
        await withCheckedContinuation { continuation in
            let waiting = Locked<CheckedContinuation<Void, Never>?>(continuation)
            #expect(throws: Never.self) {
                try loop.start(onTimer: { waiting.withLock { $0.take() }?.resume() }, onIteration: {})
            }
            loop.perform {
                loop.wake(at: BootClock.nanoseconds + 3_600_000_000_000)
                loop.wake(at: BootClock.nanoseconds + 1_000_000)
            }
        }
        try await loop.evaluate { loop.stop() }
    }

    @Test("A reply that arrives before the timer is handled is read first, so that its command does not time out")
    func replyBeforeTimer() async throws {
        let loop = try EventLoop()
        let order = Locked<[String]>([])
        let (early, late) = (try Self.pipe(), try Self.pipe())
        try loop.start(onTimer: { order.withLock { $0.append("timer") } }, onIteration: {})
        var watches: [EventLoop.WatchID] = []
        try await loop.evaluate {
            var byte: UInt8 = 0
            watches.append(
                try loop.watch(early[0], writes: false) { _ in
                    _ = unsafe read(early[0], &byte, 1)
                    // The process is paused here, and a reply arrives.
                    _ = unsafe write(late[1], &byte, 1)
                })
            watches.append(
                try loop.watch(late[0], writes: false) { _ in
                    _ = unsafe read(late[0], &byte, 1)
                    order.withLock { $0.append("reply") }
                })
            _ = unsafe write(early[1], &byte, 1)
            loop.wake(at: loop.time.nanoseconds - 1)
            // The timer and the first socket are then ready in the same iteration.
            usleep(50_000)
        }
        try await eventually("both are handled") { order.withLock { $0.count >= 2 } }
        try await loop.evaluate {
            for watch in watches { loop.unwatch(watch) }
            loop.stop()
        }
        for descriptor in early + late { close(descriptor) }
        #expect(order.withLock { $0 } == ["reply", "timer"])
    }

    private static func pipe() throws -> [Int32] {
        let (one, other) = try socketPair()
        return [one, other]
    }

    @Test("Blocking work that hangs is not started again, and its result goes to the latest caller")
    func blockingWork() async throws {
        let mayEnd = Monitor(false)
        let answers = Locked<[String]>([])
        try await EventLoop.withLoop { loop in
            let work = BlockingWork<Int>(loop: loop)
            try await loop.evaluate {
                for number in 1...2 {
                    work.run(
                        { number == 1 ? mayEnd.wait { $0 ? 1 : nil } ?? 0 : 2 }, or: { _ in 0 },
                        answer: { result in answers.withLock { $0.append("caller \(number), work \(result)") } })
                }
            }
            // No event shows that a second thread was not started.
            try await Task.sleep(for: .milliseconds(100))
            mayEnd.update { $0 = true }
            try await eventually("it is answered") { answers.withLock { !$0.isEmpty } }
        }
        #expect(answers.withLock { $0 } == ["caller 2, work 1"])
    }
}
