import RedlockCore
import RedlockJSON
import RedlockTestSupport
import RedlockText
import Testing

@testable import RedlockEtcd

/// A queue, and a cluster that answers each request after one round trip. Times are in milliseconds.
private struct Wire {
    static let voteTime: Int64 = 400
    static let ownerID = OwnerID(number: 7)
    private static let keys = Dictionary(uniqueKeysWithValues: (0...UInt8.max).map { (EtcdKeys.lock([$0]), $0) })

    let roundTrip: Int64
    /// Others extend the ticket of these keys all the time.
    var contended: Set<UInt8> = []
    /// Others hold these keys, each with a lease of its own.
    var taken: Set<UInt8> = []
    /// How many of the next transactions find a lease revoked.
    var revocations = 0
    var answersQuestions = true
    private var queue = EtcdQueue(voteTime: .milliseconds(voteTime), revision: 1)
    private var now: Int64 = 0
    private var underWay: [(request: EtcdQueue.Request, end: Int64)] = []
    private var givenAt: [Int64] = []
    private(set) var answers: [(answer: Answer, after: Int64)] = []
    private(set) var transactions: [[JSON]] = []
    private(set) var mostRequests = 0

    init(roundTrip: Int64) {
        self.roundTrip = roundTrip
    }

    /// Returns the number of the command.
    @discardableResult
    mutating func give(_ operation: Command.Operation, _ key: UInt8, ownerID: OwnerID = ownerID) -> Int {
        queue.take(EtcdCommandPlan(Command(operation, key: [key], ownerID: ownerID)), at: now * 1_000_000)
        givenAt.append(now)
        return givenAt.count - 1
    }

    mutating func pass(_ time: Int64) {
        let end = now + time
        flush()
        while case let next = min(underWay.first?.end ?? .max, queue.deadline.map { $0 / 1_000_000 + 1 } ?? .max),
            next <= end
        {
            now = next
            if underWay.first?.end == now { answer(underWay.removeFirst().request) }
            flush()
        }
        now = end
    }

    private mutating func flush() {
        for request in queue.nextRequests(at: now * 1_000_000) {
            underWay.append((request, now + roundTrip))
            if case .transaction(let requests) = request { transactions.append(requests) }
        }
        mostRequests = max(mostRequests, underWay.count)
        for answer in queue.takeAnswers() { answers.append((answer, now - givenAt[answers.count])) }
    }

    private mutating func answer(_ request: EtcdQueue.Request) {
        switch request {
        case .grant(_, let seconds): queue.endGrant(seconds)
        case .grantForWaiters(let id, let seconds), .keepAlive(let id, let seconds):
            queue.endRequestForWaiters(id: id, seconds: seconds, isAlive: true)
        case .timeToLive(let lease):
            if answersQuestions { queue.endQuestion(about: lease, seconds: 2, at: now * 1_000_000) }
        case .transaction where revocations > 0:
            revocations -= 1
            queue.failTransaction(.other, reason: "lease not found", isLeaseMissing: true, at: now * 1_000_000)
        case .transaction(let requests):
            queue.endTransaction(requests.map(result), revision: 1, date: 0, at: now * 1_000_000)
        }
    }

    private func result(of request: JSON) -> JSON {
        let first = request.elements(of: "compare").first ?? request.elements(of: "success")[0]["request_range"]
        guard let key = first?.bytes("key").flatMap({ Self.keys[$0] }), contended.contains(key) || taken.contains(key)
        else {
            return .record(["succeeded": true, "responses": .array(request.elements(of: "success"))])
        }
        let holder = contended.contains(key) ? Self.ownerID : OwnerID(number: 8)
        let pair = JSON.record([
            "key": first?["key"], "value": .string(Base64.encode([UInt8]("\(holder) ".utf8))),
            "lease": .number(EtcdLease.firstID(seconds: 10) + Int64(key) + 1),
        ])
        let lock = JSON.record(["response_range": .record(["kvs": .array([pair])])])
        // An acquire also reads the waiters, of which there are none.
        let waiters = request.elements(of: "failure").dropFirst().map { _ in
            JSON.record(["response_range": .object([])])
        }
        return .record(["responses": .array([lock] + waiters)])
    }
}

@Suite("The commands of a connection to etcd", .throttled(.computation))
struct EtcdQueueTests {
    private let acquire = Command.Operation.verb(.acquire(milliseconds: 10_000))
    private let extend = Command.Operation.verb(.extend(milliseconds: 10_000))
    private let release = Command.Operation.verb(.release())

    enum Burden: CaseIterable {
        case contendedExtensions
        case releasesBehindThem
        case manyLifetimes
        case manyHolders
        case readsOfOneKey
    }

    @Test(
        "Expensive commands do not make other commands time out", .slowInCI("simulates a long overload"),
        arguments: Burden.allCases, [20, 70, 100] as [Int64])
    func burden(_ burden: Burden, roundTrip: Int64) {
        var wire = Wire(roundTrip: roundTrip)
        if burden == .contendedExtensions || burden == .releasesBehindThem { wire.contended = Set(0..<40) }
        if burden == .manyHolders { wire.taken = Set(0..<40) }
        var others: [Int] = []
        for round in 0..<6 as Range<Int64> {
            for key in 0..<40 as Range<UInt8> {
                switch burden {
                case .contendedExtensions, .releasesBehindThem: wire.give(extend, key)
                case .manyLifetimes:
                    wire.give(.verb(.acquire(milliseconds: (20 + 40 * round + Int64(key)) * 1_000)), key)
                case .manyHolders: wire.give(.verb(.acquire(milliseconds: 10_000, .contended)), key)
                case .readsOfOneKey: wire.give(.ask(.key), 0)
                }
                if burden == .releasesBehindThem { wire.give(release, key) }
            }
            for key in 100..<110 as Range<UInt8> {
                others.append(wire.give(extend, key))
                wire.pass(43)
            }
        }
        wire.pass(Wire.voteTime)
        #expect(wire.answers.count == others[others.count - 1] + 1)
        #expect(wire.answers.map(\.after).max() ?? 0 <= Wire.voteTime)
        #expect(others.map { wire.answers[$0].answer } == others.map { _ in .granted })
        #expect(wire.mostRequests <= 2 + EtcdQueue.requestsAtOnce)
    }

    @Test(
        "If the TTL lookup times out, another client's lock is assumed to have its full TTL left",
        arguments: [true, false])
    func question(isAnswered: Bool) throws {
        var wire = Wire(roundTrip: 10)
        (wire.taken, wire.answersQuestions) = ([1], isAnswered)
        wire.give(.verb(.acquire(milliseconds: 10_000, .contended)), 1)
        wire.pass(Wire.voteTime)
        guard case .refused(_, let remaining, _, _)? = wire.answers.first?.answer else { throw CancellationError() }
        #expect(remaining == .seconds(isAnswered ? 2 : 10))
    }

    @Test("An extension gets a second transaction if a round trip takes a node timeout")
    func secondTransaction() {
        var wire = Wire(roundTrip: 100)
        wire.contended = [1]
        wire.give(extend, 1)
        wire.pass(200)
        wire.contended = []
        wire.pass(100)
        #expect(wire.answers.map(\.answer) == [.granted])
    }

    @Test("An extension whose transaction always conflicts fails at the retry limit")
    func tries() {
        var wire = Wire(roundTrip: 1)
        wire.contended = [1]
        wire.give(extend, 1)
        wire.pass(Wire.voteTime)
        #expect(wire.transactions.count == EtcdQueue.tries)
        #expect(wire.answers.map(\.answer) == [.failed(.other, "too many concurrent changes to the key")])
    }

    @Test("An acquire completes even if its lease grant and its transaction are slow")
    func slowCluster() {
        var wire = Wire(roundTrip: 3_000)
        wire.give(acquire, 1)
        wire.pass(2_000)
        wire.give(acquire, 2)
        wire.pass(7_000)
        #expect(wire.answers.map(\.answer) == [.granted, .granted])
        #expect(wire.answers.map(\.after) == [6_000, 7_000])
    }

    @Test("Commands of one key keep their order, and those of other keys share their transactions")
    func order() {
        var wire = Wire(roundTrip: 10)
        for key in 0..<3 as Range<UInt8> {
            for operation in [extend, .ask(.key), release] { wire.give(operation, key) }
        }
        wire.pass(100)
        #expect(wire.transactions.map(\.count) == [3, 6])
    }

    @Test("A transaction has a limited number of commands, and new ones come before repeated ones")
    func fullTransaction() {
        var wire = Wire(roundTrip: 10)
        wire.contended = Set(0..<100)
        for key in 0..<101 as Range<UInt8> { wire.give(extend, key) }
        wire.pass(Wire.voteTime)
        #expect(wire.transactions.map(\.count).max() == EtcdQueue.commandsPerTransaction)
        #expect(wire.answers.last?.answer == .granted)
    }

    @Test("A revoked lease is replaced; if that happens again and again, a release still goes through")
    func revoked() {
        var wire = Wire(roundTrip: 10)
        wire.revocations = 1
        wire.give(acquire, 1)
        wire.pass(100)
        wire.revocations = 50
        wire.give(extend, 1)
        wire.give(release, 2)
        wire.pass(1_000)
        #expect(wire.answers.map { $0.answer.errorKind == nil } == [true, false, true])
    }

    @Test("An acquire and its release that are queued together are not sent, unless a repair is between them")
    func released() {
        func asked(_ operations: Command.Operation...) -> Int {
            var wire = Wire(roundTrip: 10)
            for operation in operations { wire.give(operation, 1) }
            wire.pass(100)
            return wire.transactions.joined().count
        }
        #expect(asked(acquire, release) == 0)
        #expect(asked(acquire, .verb(.repair(milliseconds: 10_000)), release) == 3)
        #expect(asked(release, acquire) == 2)
    }

    @Test("The release of an acquire that is under way is sent")
    func releaseAfterSending() {
        var wire = Wire(roundTrip: 10)
        wire.give(acquire, 1)
        wire.pass(15)
        wire.give(release, 1)
        wire.pass(100)
        #expect(wire.transactions.count == 2)
    }

    @Test("An etcd lease is reused for one second, and may overwrite only revisions seen by then")
    func leases() {
        let second: Int64 = 1_000_000_000
        var leases = EtcdLeases(revision: 1)
        _ = leases.ask(10, at: 0)
        leases.observe(revision: 2, at: 1)
        #expect(leases.context(for: 10, givenAt: 0) == nil)
        leases.endGrant(10, isGranted: true)
        #expect(leases.context(for: 10, givenAt: 0)?.revision == 2)
        leases.observe(revision: 3, at: second - 1)
        leases.observe(revision: 4, at: second)
        #expect(leases.context(for: 10, givenAt: second - 1)?.revision == 3)
        #expect(leases.context(for: 10, givenAt: second) == nil)
    }
}
