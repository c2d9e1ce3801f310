import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite("Readers and permits of one process", .throttled(.computation))
struct CompanionTests {
    private let oneOf16Taken = Answer.refused(
        .permitTaken(free: Array(repeating: true, count: 16)), milliseconds: 9_000, owner: OwnerID(number: 7))
    private let held = Answer.refused(milliseconds: 60_000, owner: OwnerID(number: 7))

    private func asked(_ script: Script) -> [Command] { script.unanswered(0).filter(\.isAcquire) }

    /// Answers the releases of failed attempts, until the next attempt.
    private func awaitAttempt(_ script: Script) {
        for _ in 1...200 where asked(script).isEmpty {
            script.serve(0)
            script.advance(by: .milliseconds(10))
        }
    }

    @discardableResult
    private func request(_ count: Int, _ mode: Mode, _ script: Script) -> [SessionID] {
        (0..<count).map { _ in script.acquire(wait: .seconds(5), mode: mode) }
    }

    @Test("Readers ask at the same time, but do not pass a writer")
    func writer() {
        play(nodes: 1) { script in
            for mode in [Mode.shared, .exclusive, .shared] { request(3, mode, script) }
            #expect(asked(script).map(\.mode) == [.shared, .shared, .shared] && script.reportCount("queued") == 6)
            for _ in 1...3 { script.reply(0, .granted) }
            #expect(asked(script).map(\.mode) == [.exclusive])
        }
    }

    @Test("The readers behind a writer ask together when it releases")
    func afterWriter() {
        play(nodes: 1) { script in
            let writer = script.hold()
            request(3, .shared, script)
            script.release(writer)
            #expect(asked(script).count == 3)
        }
    }

    @Test("After a refusal only the first reader waits at the nodes, and its grant admits all others")
    func refusal() {
        play(nodes: 1) { script in
            request(3, .shared, script)
            #expect(asked(script).map { $0.entry?.milliseconds != 0 } == [true, false, false])
            script.refuseAll { _ in held }
            request(1, .shared, script)
            #expect(asked(script).isEmpty)
            awaitAttempt(script)
            #expect(asked(script).count == 1)
            script.reply(0, .granted)
            #expect(asked(script).count == 3)
        }
    }

    @Test("Requests ask for different permits, and no more of them than there are")
    func distinctPermits() {
        play(nodes: 1) { script in
            request(20, .permit(0, of: 16), script)
            #expect(asked(script).count == 16 && Set(asked(script).map(\.mode)).count == 16)
        }
    }

    @Test("After a semaphore was full, one request asks, and each further grant admits one more")
    func window() {
        play(nodes: 1) { script in
            request(20, .permit(0, of: 16), script)
            script.refuseAll { _ in held }
            awaitAttempt(script)
            for count in 1...4 {
                script.reply(0, .granted)
                #expect(asked(script).count == count)
            }
        }
    }

    @Test("A request that does not wait is answered by the first grant ahead of it")
    func deadline() {
        play(nodes: 1) { script in
            request(10, .permit(0, of: 2), script)
            let last = script.acquire(mode: .permit(0, of: 2))
            script.reply(0, .granted)
            #expect(script.refusal(of: last)?.reason == .heldByAnother)
        }
    }

    @Test("Readers that do not wait are all granted after a short outage")
    func outage() {
        play(nodes: 1) { script in
            script.disconnect(0)
            let readers = (1...5).map { _ in script.acquire(mode: .shared) }
            script.advance(by: .seconds(1))
            script.connected(0)
            script.advance(by: .milliseconds(400))
            for _ in 1...2 { script.refuseAll { _ in .granted } }
            #expect(readers.allSatisfy(script.wasGranted))
        }
    }

    @Test("A request that does not wait gets its try, although the semaphore was full")
    func overdueAfterFull() {
        play(nodes: 1) { script in
            request(3, .permit(0, of: 16), script)
            script.refuseAll { _ in held }
            awaitAttempt(script)
            script.reply(0, .granted)
            let late = script.acquire(mode: .permit(0, of: 16))
            for _ in 1...2 { script.refuseAll { _ in .granted } }
            #expect(script.wasGranted(late))
        }
    }

    @Test(
        "A search for a free permit has no pauses, and ends as held after ten tries or 5 s",
        arguments: [(0, 10), (2_000, 3)])
    func search(milliseconds: Int64, attempts: Int) {
        play(nodes: 1) { script in
            let lock = script.acquire(mode: .permit(0, of: 64))
            let taken = Answer.refused(
                .permitTaken(free: Array(repeating: true, count: 64)), milliseconds: 9_000, owner: OwnerID(number: 7))
            for _ in 1...attempts {
                script.pause(for: .milliseconds(milliseconds))
                script.refuseAll { _ in taken }
            }
            #expect(script.refusal(of: lock)?.reason == .heldByAnother && script.asked[0] == attempts)
        }
    }

    @Test("A grant to a later reader admits nobody while the first one is refused")
    func grantBehindRefusal() {
        play(nodes: 1) { script in
            let readers = request(2, .shared, script)
            script.reply(0, held)
            script.reply(0, .granted)
            request(1, .shared, script)
            #expect(script.wasGranted(readers[1]) && asked(script).isEmpty)
            script.advance(by: .milliseconds(1))
            script.acquire(mode: .shared)
            script.advance(by: .zero)
            #expect(asked(script).count == 1, "the first reader asks again for one that cannot wait")
        }
    }

    @Test("While a later request searches for a permit, the refusal of the first still answers one that cannot wait")
    func searchBehindRefusal() {
        play(nodes: 1) { script in
            request(2, .permit(0, of: 16), script)
            for answer in [held, oneOf16Taken] { script.reply(0, answer) }
            #expect(script.refusal(of: script.acquire(mode: .permit(0, of: 16)))?.reason == .heldByAnother)
        }
    }

    @Test(
        "The refusal of a later request neither answers a request for more permits, nor lets it ask ahead of its turn",
        arguments: [0, 5] as [Int64])
    func refusalBehindSearch(wait: Int64) {
        play(nodes: 1) { script in
            request(1, .permit(0, of: 16), script)
            script.acquire(wait: .seconds(wait), mode: .permit(0, of: 16))
            let overdue = script.acquire(mode: .permit(0, of: 32))
            for answer in [oneOf16Taken, held] { script.reply(0, answer) }
            #expect(script.refusal(of: overdue) == nil && asked(script).count == 1)
        }
    }

    @Test("A reader that becomes the first during its attempt takes a place in the node's queue at once")
    func newHead() {
        play(nodes: 1) { script in
            request(2, .shared, script)
            script.refuseAll { _ in held }
            awaitAttempt(script)
            script.reply(0, .granted)
            script.refuseAll { _ in held }
            #expect(asked(script).map { $0.entry?.leavesQueue } == [false])
        }
    }

    @Test("An outage does not count as a full semaphore")
    func windowAfterOutage() {
        play(nodes: 1) { script in
            script.disconnect(0)
            request(5, .permit(0, of: 16), script)
            script.advance(by: .seconds(1))
            script.connected(0)
            awaitAttempt(script)
            script.reply(0, .granted)
            #expect(asked(script).count == 4)
        }
    }

    @Test("A refusal is forgotten when the last request has left")
    func refusalIsForgotten() {
        play(nodes: 1) { script in
            let readers = request(2, .shared, script)
            script.refuseAll { _ in held }
            for reader in readers.reversed() { script.cancel(reader) }
            request(3, .shared, script)
            #expect(asked(script).count == 3)
        }
    }

    @Test("A grant that overtakes the first request admits one more too")
    func windowOutOfOrder() {
        play(nodes: 1) { script in
            request(20, .permit(0, of: 16), script)
            script.refuseAll { _ in held }
            awaitAttempt(script)
            for _ in 1...2 { script.reply(0, .granted) }
            script.reply(0, oneOf16Taken)
            script.refuseAll { _ in .granted }
            #expect(asked(script).count == 4)
        }
    }

    @Test("Requests ask for the permits that were released, and not for those still held")
    func releasedPermits() {
        play(nodes: 1) { script in
            let holders = request(16, .permit(0, of: 16), script)
            let released = Set(asked(script).prefix(8).map(\.mode))
            script.refuseAll { _ in .granted }
            for holder in holders.prefix(8) { script.release(holder) }
            request(8, .permit(0, of: 16), script)
            #expect(Set(asked(script).map(\.mode)) == released)
        }
    }

    @Test("The permits of failed attempts are available to later requests")
    func permitsOfFailedAttempts() {
        play(nodes: 1) { script in
            script.acquire(mode: .permit(0, of: 16))
            for _ in 1...10 { script.refuseAll { _ in oneOf16Taken } }
            request(16, .permit(0, of: 16), script)
            #expect(Set(asked(script).map(\.mode)).count == 16)
        }
    }

    @Test("A worker asks again for the permit that it has released")
    func samePermit() {
        play(nodes: 1) { script in
            for _ in 1...3 {
                let lock = script.acquire(mode: .permit(0, of: 256))
                script.refuseAll { _ in .granted }
                script.release(lock)
            }
            #expect(Set(script.sent(0).filter(\.isAcquire).map(\.mode)).count == 1)
        }
    }
}
