/// Answers to an attempt that say that waiting is useless: the work is done, or the resource has another number of permits.
///
/// They end a request only if they come from more nodes than may fail. Otherwise one broken node could cancel a job on all
/// machines.
struct Objections: Sendable {
    private(set) var nodes = NodeSet()
    private(set) var reason: Refusal.Reason
    /// The shortest time for which one of the nodes still remembers that the work is done.
    private(set) var doneFor = Nanoseconds.forever

    init(_ reason: Refusal.Reason) {
        self.reason = reason
    }

    mutating func add(_ node: Int, doneFor time: Nanoseconds?) {
        nodes.insert(node)
        doneFor = min(doneFor, time ?? .forever)
    }
}

extension Attempt {
    /// Notes what a node says about other holders, beyond its vote. Answers that do not fit the mode are ignored.
    mutating func note(_ reply: Reply, of node: Int, _ mode: Mode) {
        switch mode {
        case .once:
            if let left = reply.doneFor { object(.alreadyDone, by: node, doneFor: left) }
        case .permit(_, let count):
            if let other = reply.otherPermits { object(.otherPermits(other), by: node) }
            if let free = reply.freePermits, free.utf8.count == count { noteFreePermits(free) }
        case .exclusive, .shared, .several: break
        }
    }

    private mutating func object(_ reason: Refusal.Reason, by node: Int, doneFor time: Nanoseconds? = nil) {
        if objections == nil { objections = OnHeap(Objections(reason)) }
        objections?.value.add(node, doneFor: time)
    }
}

extension Engine {
    /// Notes what a node says about other holders of a lock that is not a plain one.
    mutating func note(_ reply: Reply, of node: Int, _ lock: LockID, attempt number: UInt32) {
        guard let slot = locks.slot(of: lock) else { return }
        locks[slot].note(reply, of: node, attempt: number)
        if locks[slot].request.mode == .several, let name = reply.takenName {
            noteTaken(name: name, slot, attempt: number)
        }
    }

    /// Gives the marker to the nodes that an attempt asked, in place of its release: some may have lost it, or be new.
    mutating func spreadMarker(_ slot: Int, _ batch: inout Batch) {
        guard let attempt = locks[slot].attempt, let left = attempt.objections?.value.doneFor else { return }
        let command = Command(
            .leave(.marker, milliseconds: left.millisecondsRoundedUp), key: locks[slot].request.key,
            token: attempt.token, notice: .nothing)
        _ = broadcast(command, to: attempt.asked, purpose: .none, &batch)
    }
}
