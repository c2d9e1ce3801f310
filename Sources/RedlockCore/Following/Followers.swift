/// The part of the engine that follows leaders. It routes each input to the ``Follower`` of its lock, and keeps their
/// timers and subscriptions.
struct Followers: Sendable {
    private var followers: [Follower] = []
    /// Never iterate over this dictionary: its order differs between runs.
    private var indices: [ResourceKey: Int] = [:]
    private var freeIndices: [Int] = []
    private var deadlines = DeadlineQueue()
    private var followingCount = 0

    var isEmpty: Bool { indices.isEmpty }
    var deadline: Instant { deadlines.first?.deadline ?? .distantFuture }

    /// Whether an unsent command is still needed. True for the commands of the engine's other parts.
    func wants(_ purpose: Purpose) -> Bool {
        guard case .follow(let index, let read) = purpose else { return true }
        return followers.indices.contains(Int(index)) && followers[Int(index)].wants(read: read)
    }

    private mutating func index(of key: ResourceKey) -> Int {
        if let index = indices[key] { return index }
        let index = freeIndices.popLast() ?? followers.count
        if index == followers.count {
            followers.append(Follower(of: key, index: index, firstRead: 0))
        } else {
            followers[index] = Follower(of: key, index: index, firstRead: followers[index].lastRead)
        }
        indices[key] = index
        return index
    }

    private mutating func change(_ index: Int, _ body: (inout Follower) -> Void) {
        body(&followers[index])
        deadlines.set(index, to: followers[index].deadline)
    }
}

// MARK: - Callers

extension Followers {
    mutating func readLeader(of key: ResourceKey, for caller: AdminRequestID, effects: inout Effects) {
        change(index(of: key)) { $0.read(for: caller, effects: &effects) }
    }

    mutating func follow(_ key: ResourceKey, effects: inout Effects) {
        let index = index(of: key)
        precondition(!followers[index].isFollowing, "the leader is followed already")
        followingCount += 1
        effects.nodes.setFollowing(true, into: &effects.batch)
        change(index) { $0.beginFollowing(effects: &effects) }
        for node in effects.nodes.all { subscribe(index, on: node, effects: &effects) }
    }

    mutating func unfollow(_ key: ResourceKey, effects: inout Effects) {
        guard let index = indices[key], followers[index].isFollowing else { return }
        for node in exchange(&followers[index].subscribed, with: NodeSet()) {
            effects.batch.directives.append(.unsubscribe(key: key.bytes, node: node, topic: .leader))
        }
        followingCount -= 1
        effects.nodes.setFollowing(followingCount > 0, into: &effects.batch)
        change(index) { $0.endFollowing(at: effects.now) }
    }

    mutating func shutDown(effects: inout Effects) {
        for follower in followers where !follower.isIdle {
            effects.answer(.leadership(.unknown, of: follower.key, callers: follower.callers))
        }
        effects.nodes.setFollowing(false, into: &effects.batch)
        self = Followers()
    }
}

// MARK: - Nodes and time

extension Followers {
    mutating func record(_ answer: Answer?, isLate: Bool, from node: Int, for purpose: Purpose, effects: inout Effects)
    {
        guard case .follow(let index, _) = purpose, wants(purpose) else { return }
        if case .failed(let error) = answer, error.kind == .denied {
            effects.nodes.reportUnreadableLeader(on: node, reason: error.text, into: &effects.batch)
        }
        change(Int(index)) { $0.record(answer, isLate: isLate, from: node, effects: &effects) }
    }

    mutating func receive(_ event: Nodes.Event, of node: Int, effects: inout Effects) {
        switch event {
        case .failed(let purpose, let failure):
            record(nil, isLate: failure == .timedOut, from: node, for: purpose, effects: &effects)
        case .received(_, let key): if let index = indices[key] { notify(index, effects: &effects) }
        // The leader may have changed before the subscription took effect.
        case .subscription(.follower(let index), isConfirmed: true): notify(index, effects: &effects)
        case .subscription(.follower(let index), isConfirmed: false): followers[index].subscribed.remove(node)
        case .listening: for index in followers.indices { subscribe(index, on: node, effects: &effects) }
        case .subscriptionsLost: for index in followers.indices { followers[index].subscribed.remove(node) }
        case .subscription, .listenerFailed, .pendingAgain, .keysShortened: break
        }
    }

    private mutating func notify(_ index: Int, effects: inout Effects) {
        if followers[index].isFollowing { change(index) { $0.readSoon(effects: &effects) } }
    }

    private mutating func subscribe(_ index: Int, on node: Int, effects: inout Effects) {
        guard followers[index].isFollowing, !followers[index].subscribed.contains(node) else { return }
        followers[index].subscribed[node] = effects.nodes.subscribe(
            to: followers[index].key, on: node, for: .follower(index), into: &effects.batch)
    }

    mutating func handleTimer(effects: inout Effects) {
        for _ in 0..<deadlines.count {
            guard let (deadline, index) = deadlines.first, deadline <= effects.now else { return }
            if followers[index].isIdle {
                deadlines.set(index, to: .distantFuture)
                indices[followers[index].key] = nil
                freeIndices.append(index)
            } else {
                change(index) { $0.handleTimer(effects: &effects) }
            }
        }
    }
}
