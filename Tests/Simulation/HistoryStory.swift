@testable import RedlockCore
@testable import RedlockSimulation

/// A history written by hand, with three nodes, two clients and one resource. Times are in milliseconds.
struct HistoryStory {
    var schedule = FaultSchedule(seed: 1)
    private var records: [HistoryRecord] = []
    private var attempts: Int32 = 0
    private var keys: [HistoryRecord.Key?] = [nil, nil, nil]

    init(workersPerClient: Int = 1) {
        schedule.options.shortenTimes()
        schedule.options.nodes = 3
        schedule.options.clients = 2
        schedule.options.workersPerClient = workersPerClient
        for node in 0..<3 {
            add(.nodeClock(node, Clock(reading: 0), step: 0), at: 0)
            add(.nodeServes(node), at: 0)
        }
        for client in 0..<2 {
            add(.clientBegan(client, clock: Clock(reading: 0), wall: Clock(reading: 0)), at: 0)
            for node in 0..<3 { meet(client, node, run: "run \(node)", at: 0) }
        }
    }

    static func time(_ milliseconds: Int64) -> Int64 { milliseconds * 1_000_000 }
    static func instant(_ milliseconds: Int64) -> Instant { Instant(nanoseconds: time(milliseconds)) }

    mutating func add(_ what: HistoryRecord.What, at milliseconds: Int64) {
        records.append(HistoryRecord(what, at: Self.time(milliseconds)))
    }

    private func connection(_ client: Int, _ node: Int) -> UInt32 { UInt32(client * 3 + node + 1) }

    mutating func meet(
        _ client: Int, _ node: Int, run: String, marker: String? = nil, at milliseconds: Int64
    ) {
        let serverInfo = ServerInfo(name: run, incarnation: run, clock: .zero, marker: marker)
        add(.identified(node: node, to: client, serverInfo), at: milliseconds)
        add(
            .met(client: client, node: node, .server(serverInfo), connection: connection(client, node)),
            at: milliseconds)
    }

    // MARK: Callers

    mutating func ask(
        _ caller: Int, at milliseconds: Int64, hold: Int64? = nil, attempts: Int? = nil, atLeast: Int64? = nil,
        mode: Mode = .exclusive
    ) {
        add(
            .asked(
                caller: caller,
                HistoryRecord.Request(
                    resource: 0, maximumHold: hold.map { .milliseconds($0) }, maximumAttempts: attempts,
                    minimumHold: atLeast.map { .milliseconds($0) }, mode: mode)),
            at: milliseconds)
    }

    mutating func grant(
        _ caller: Int, _ attempt: Int32, at milliseconds: Int64, until end: Int64, token: Int64? = nil
    ) {
        add(
            .granted(
                caller: caller, resource: 0, attempt: attempt, validUntil: Self.instant(end), fencingToken: token,
                attempts: 1), at: milliseconds)
    }

    /// Asks, tries and is granted, all at one moment. Returns the attempt.
    @discardableResult
    mutating func hold(
        _ caller: Int, at milliseconds: Int64, until end: Int64, token: Int64? = nil, on nodes: [Int] = [0, 1, 2]
    ) -> Int32 {
        ask(caller, at: milliseconds)
        let attempt = attempt(caller, at: milliseconds, on: nodes)
        grant(caller, attempt, at: milliseconds, until: end, token: token)
        return attempt
    }

    mutating func giveBack(_ caller: Int, _ attempt: Int32, at milliseconds: Int64) {
        add(.releasing(caller: caller), at: milliseconds)
        for node in 0..<3 { release(caller, attempt, node, at: milliseconds) }
        add(.released(caller: caller), at: milliseconds)
    }

    mutating func follow() {
        schedule.options.hasFollowers = true
        schedule.options.fencedClients = 2
    }

    /// The follower of the second client shows this leader.
    mutating func show(_ attempt: Int32, of client: Int, token: Int64, at milliseconds: Int64) {
        let announcement = Announcement(fencingToken: token, encodedText: String(client))
        let leader = Leadership.Leader(ownerID: .anonymous, label: "", announcement: announcement)
        add(.toldOfLeader(client: 1, resource: 0, .leader(leader), attempt: attempt), at: milliseconds)
    }

    // MARK: The wire

    /// Sends a new owner ID to all nodes. The given nodes set its key for two seconds.
    @discardableResult
    mutating func attempt(_ client: Int, at milliseconds: Int64, on nodes: [Int] = [0, 1, 2]) -> Int32 {
        let attempt = attempts
        attempts += 1
        add(.attempt(client: client, names: [0], mode: .exclusive, ttl: Self.time(2_000)), at: milliseconds)
        arrive(attempt, client, at: milliseconds, on: nodes)
        return attempt
    }

    /// Sends the acquire of an owner ID to all nodes. The given nodes set its key for two seconds.
    mutating func arrive(_ attempt: Int32, _ client: Int, at milliseconds: Int64, on nodes: [Int] = [0, 1, 2]) {
        for node in 0..<3 {
            if nodes.contains(node) { keys[node] = .init(attempt: attempt, expiresAt: milliseconds + 2_000) }
            command(
                .verb(.acquire(milliseconds: 2_000)), nodes.contains(node) ? .set(over: nil) : .none, attempt, client,
                node,
                at: milliseconds)
        }
    }

    /// The node deletes the key if this attempt, or the given owner, set it.
    mutating func release(_ client: Int, _ attempt: Int32, _ node: Int, of owner: Int32? = nil, at milliseconds: Int64)
    {
        let isDeleted = keys[node]?.attempt == owner ?? attempt
        if isDeleted { keys[node] = nil }
        command(
            .verb(.release()), isDeleted ? .deleted(of: owner ?? attempt) : .none, attempt, client, node,
            at: milliseconds)
    }

    /// A command that is sent, executed and answered at one moment.
    mutating func command(
        _ operation: Command.Operation, _ effect: HistoryRecord.Effect, _ attempt: Int32, _ client: Int, _ node: Int,
        at milliseconds: Int64
    ) {
        add(.sent(operation, attempt: attempt, client: client, node: node), at: milliseconds)
        let execution = HistoryRecord.Execution(
            operation: operation, effect: effect, isGranted: effect != .none, attempt: attempt, client: client,
            node: node, connection: connection(client, node))
        add(.executed(execution), at: milliseconds)
        add(.keys(node: node, resource: 0, keys[node].map { [$0] } ?? [], lostBy: nil), at: milliseconds)
        add(.replied(client: client, node: node, count: 1), at: milliseconds)
    }

    // MARK: The run

    mutating func jump(_ node: Int, by amount: Int64, at milliseconds: Int64) {
        var clock = Clock(reading: 0)
        clock.jump(by: Self.time(amount), at: Self.time(milliseconds))
        add(.nodeClock(node, clock, step: Self.time(amount)), at: milliseconds)
    }

    /// The node is killed, and serves again without its keys.
    mutating func restart(_ node: Int, at milliseconds: Int64) {
        add(.dataLost(node: node, .restart), at: milliseconds)
        loseKey(on: node, at: milliseconds, by: .restart)
        add(.nodeServes(node), at: milliseconds)
    }

    mutating func loseKey(on node: Int, at milliseconds: Int64, by cause: HistoryRecord.Cause?) {
        keys[node] = nil
        add(.keys(node: node, resource: 0, [], lostBy: cause), at: milliseconds)
    }

    func findings(at end: Int64 = 10_000) -> Findings {
        var checker = Checker(schedule)
        for record in records.enumerated().sorted(by: { ($0.element.at, $0.offset) < ($1.element.at, $1.offset) }) {
            checker.take(record.element)
        }
        checker.finish(at: Self.time(end))
        return checker.findings
    }
}
