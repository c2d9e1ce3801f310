import Testing

@testable import RedlockCore

// Before Swift 6.3, an exit test cannot be given a value.
#if compiler(>=6.3)
@Suite struct PreconditionTests {
    @Test("Each precondition of the core ends the process, with its message", arguments: misuses.keys.sorted())
    func fails(message: String) async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent]) {
            [message = message as String] in
            PreconditionTests.misuses[message]?(Parts())
        }
        let errors = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(errors.contains(message))
    }

    /// By a part of the message.
    fileprivate static var misuses: [String: (Parts) -> Void] {
        var all: [String: (Parts) -> Void] = [:]
        all["only a node of the list votes"] = { $0.attempt.tally.record(.granted, of: 1) }
        all["only an attempt with fencing raises"] = { _ = $0.attempt.countRaise(.granted, of: 0, $0.policy) }
        all["a proposal is a number that nodes store"] = { _ in _ = Fencing(proposing: 0) }
        all["no number above the limit is remembered"] = { $0.requests.numbers.remember(.max, of: [1]) }
        all["a lease needs a quorum"] = { _ = Hold($0.attempt, $0.request, wonAt: $0.batch.now, $0.policy) }
        all["one extension is under way at a time"] = {
            for _ in 1...2 { _ = $0.hold.beginExtension(ttl: .seconds(1), callers: [], at: $0.batch.context) }
        }
        all["an extension that waits for capacity has no votes"] = {
            $0.hold.activity.extending = $0.round($0.hold.attempt.tally)
            _ = $0.hold.admitExtension(at: $0.batch.now)
        }
        all["a request waits for capacity for one thing"] = {
            $0.requests.backlog.addAttempt(0, requestedAt: $0.batch.now)
            $0.requests.backlog.addExtension(0, due: $0.batch.now)
        }
        all["a lease makes no attempt"] = {
            $0.requests.backlog.addExtension(0, due: $0.batch.now)
            $0.requests.backlog.addAttempt(0, requestedAt: $0.batch.now)
        }
        all["only a lost lease leaves the list"] = { $0.requests.lostLeases.remove(0, $0.request) }
        all["only an undecided request fails for lack of capacity"] = {
            $0.requests.locks[0] = $0.ended
            $0.requests.failWithoutCapacity(0, &$0.nodes, &$0.waiting, &$0.batch)
        }
        all["an in-flight limit has room for a command"] = { _ in _ = InFlightLimit(0...1) }
        all["a command is written after its batch"] = {
            $0.session.wroteLate(since: .distantFuture, at: $0.batch.now, $0.policy)
        }
        all["failures belong to an extension"] = { $0.hold.recordFailures([]) }
        all["a vote follows its extension"] = {
            _ = $0.hold.countExtension(.granted, of: 0, round: 1, at: &$0.batch.context)
        }
        all["doubt never makes a lease longer"] = { _ = $0.hold.doubt(gain: .seconds(-1), at: $0.batch.context) }
        all["guards come from a later round"] = {
            $0.hold.guarded(by: $0.round($0.hold.attempt.tally), at: &$0.batch.context)
        }
        all["guards come from a quorum"] = { $0.hold.guarded(by: $0.round($0.attempt.tally), at: &$0.batch.context) }
        all["a repair follows a round that was won"] = {
            _ = $0.hold.countRepair(.granted, of: 0, round: 1, at: &$0.batch.context)
        }
        all["only an attempt under way asks nodes"] = { $0.machine.recordAsked(NodeSet(0)) }
        all["only a queued request is overdue"] = { $0.ended.becomeOverdue() }
        all["a request is answered before it is forgotten"] = { $0.machine.forget() }
        all["the start of an attempt never moves forward"] = { $0.machine.attemptMayBeOlder(by: .seconds(-1)) }
        all["a request has the latest name of its place"] = {
            $0.requests.locks.begin(LockID(generation: 7, index: 1), $0.machine)
        }
        all["a name in use is not given back"] = { $0.requests.locks.giveBack($0.used) }
        all["a request ends once"] = { $0.requests.locks.end(1) }
        all["remains have time left"] = {
            _ = KeepingRelease($0.hold, isValid: true, remembered: .seconds(1), at: $0.batch.context)?.keptKey(
                at: .distantFuture)
        }
        all["a node has one subscription connection"] = {
            for _ in 1...2 { $0.listener.connect($0.connection, at: $0.batch.context) }
        }
        all["a subscription needs a connection"] = { $0.listener.subscribed(for: .none) }
        all["a refusal comes over a connection"] = { _ = $0.listener.refused() }
        all["a subscription connection ends once"] = { $0.listener.disconnected(at: &$0.batch.context) }
        all["a command is repeated on its own connection"] = {
            _ = $0.session.resend(
                .init(Command(asking: .clock), at: $0.batch.context), isWanted: true, isLate: false, at: $0.batch.context)
        }
        all["a node is disconnected before it is closed"] = {
            if $0.session.connect($0.connection, at: $0.batch.context) { $0.session.close() }
        }
        all["a subscription ends on its own connection"] = {
            $0.nodes.unsubscribe(from: [], on: NodeSet(0), isLast: true, &$0.batch)
        }
        all["a node is distrusted before its next vote is counted"] = {
            $0.nodes.stopListening(0, &$0.batch)
            _ = $0.nodes.match(.granted, of: 0, $0.connection, isWanted: { _ in true }, &$0.batch)
        }
        all["time-outs are counted one by one"] = {
            var timer = $0.nodes.timer(of: 0)
            $0.nodes.stopListening(0, &$0.batch)
            _ = $0.nodes.step(&timer, isHolding: false, &$0.batch)
        }
        all["an adoption has one attempt"] = {
            $0.requests.adopt(
                $0.free, $0.request, Adoption($0.attempt.ownerID, fencingToken: nil), &$0.nodes, &$0.waiting, &$0.batch)
        }
        all["no attempt begins during the shutdown"] = {
            $0.batch.isShuttingDown = true
            $0.requests.acquire($0.free, $0.request, &$0.nodes, &$0.waiting, &$0.batch)
        }
        all["a request that is refused has ended"] = {
            $0.requests.refuse(0, Refusal(reason: .expired, attempts: 0, votes: []), &$0.nodes, &$0.batch)
        }
        all["only a lost lease is reported as lost"] = {
            $0.requests.reportLoss($0.hold.loss(.taken), 0, &$0.batch)
        }
        all["an admin request has a name of its own"] = {
            $0.nodes.connect(0, &$0.batch)
            for _ in 1...2 { $0.requests.adminRequests.begin(.look([[1]]), AdminRequestID(number: 1), &$0.nodes, &$0.batch) }
        }
        all["a resource has one contention"] = { _ = $0.contentions.add(Contention(key: $0.key)) }
        all["a request leaves the queue once"] = { _ in
            var queue = WaiterQueue()
            for index in 0...1 {
                _ = queue.append(Waiter(index: index))
            }
            for _ in 1...2 { _ = queue.remove(WaiterQueue.Index(0)) }
        }
        all["only a request that is served changes"] = { $0.requests.locks.scheduleFollowUp(of: 1) }
        all["a request joins once"] = {
            for _ in 1...2 { _ = $0.waiting.join(0, $0.key, deadline: .distantFuture, at: $0.batch.context) }
        }
        all["a contention is left idle"] = { $0.contentions.remove(0) }
        all["a lock's number is used once"] = { $0.requests.locks.begin($0.used, $0.machine) }
        all["an admin request without a question"] = {
            $0.requests.adminRequests.begin(.send([]), AdminRequestID(number: 1), &$0.nodes, &$0.batch)
        }
        all["has no token"] = { _ = $0.machine.command(.release()) }
        all["cannot wait"] = { $0.ended.wait(until: .distantFuture, at: .distantPast) }
        all["is not in the queue"] = { $0.ended.endInQueue() }
        all["an attempt cannot begin"] = { $0.ended.beginAttempt(at: &$0.batch.context, fresh: $0.attempt.ownerID) }
        all["cannot be extended"] = {
            _ = $0.machine.extend(ExtensionID(number: 1), ttl: .seconds(1), at: $0.batch.context)
        }
        all["cannot be released"] = { _ = $0.machine.beginRelease() }
        all["only a held lease is detached"] = { $0.machine.detach() }
        all["the generator was lent"] = { _ = $0.batch.context.random() }
        all["has no first"] = { _ = $0.session.answered(at: $0.batch.context) }
        all["has no element 0"] = { _ = $0.deque[0] }
        all["has no element 1"] = { $0.deque.look(at: 1) { _ in } }
        all["nodes, not 0"] = { _ in _ = Engine(Parameters(nodes: 0)) }
        all["a node set holds at most"] = { _ in _ = NodeSet(first: 16) }
        all["one list or two"] = { _ in _ = Quorum(ofEach: []) { $0 } }
        all["joins two lists at most"] = {
            _ = Quorum(joining: Quorum(joining: $0.policy.quorum, $0.policy.quorum), $0.policy.quorum)
        }
        return all
    }
}

/// One value of each type in a valid state, for one node.
private final class Parts {
    let policy = Policy(Parameters(nodes: 1))
    let request = AcquireRequest(key: [1], ttl: .seconds(1), deadline: .distantFuture)
    let key = ResourceKey(bytes: [1])
    let connection = ConnectionID(number: 1)
    let used = LockID(generation: 0, index: 0)
    let free = LockID(generation: 0, index: 1)
    var attempt = Attempt(number: 1, ownerID: OwnerID(number: 1), start: Instant(nanoseconds: 0), tally: Tally(nodes: 1))
    var machine = LockMachine.none
    var ended = LockMachine.none
    var nodes = Nodes(count: 1)
    var waiting = Waiting()
    var session = NodeSession()
    var listener = Listener()
    var deque = Deque<Int>()
    /// Has one contention, with a front.
    var contentions = ContentionTable()
    var requests: Requests
    var batch: Batch
    var hold: Hold

    init() {
        var won = attempt
        won.tally.record(.granted, of: 0)
        hold = Hold(won, request, wonAt: won.start, policy)
        requests = Requests(policy: policy)
        batch = Batch(context: Context(now: won.start, policy: policy))
        for _ in 1...2 { _ = requests.locks.newLock() }
        requests.locks.begin(used, machine)
        ended.endInQueue()
        _ = contentions.add(Contention(key: key, head: 0))
    }

    func round(_ tally: Tally) -> ExtensionRound {
        ExtensionRound(number: 0, start: attempt.start, ttl: request.ttl, tally: tally, callers: [])
    }

}
#endif
