import RedlockCore

/// A lock holder's write that has not reached the protected resource yet.
struct PendingWrite: Sendable {
    let worker: Int
    let grant: Int
    let resource: Int
    let fencingToken: Int64?
    let checkedAt: Int64
    let sendAt: Int64
}

// The writes of the holders of locks.

extension Clients {
    /// The longest time that a write takes to reach the resource. A holder writes only while its lease is valid for
    /// longer.
    static let writeTime = SimulationOptions.milliseconds(5)

    private func write(of worker: Int, checkedAt: Int64, sendAt: Int64) -> PendingWrite {
        PendingWrite(
            worker: worker, grant: workers[worker].grant, resource: workers[worker].resource,
            fencingToken: workers[worker].fencingToken, checkedAt: checkedAt, sendAt: sendAt)
    }

    /// Checks the holder's lease, and writes if enough time is left.
    mutating func checkAndWrite(_ worker: Int, in delay: Int64, timeline: inout Timeline) {
        let left = workers[worker].validUntil - clientTime(workers[worker].client, at: timeline.now)
        // A second margin, for a holder with a slow clock and for the time between check and sending.
        let margin = Self.writeTime + max(Self.writeTime, options.checkToWrite)
        guard !workers[worker].isLost, !workers[worker].isUnconfirmed, left.count > margin else {
            return timeline.mark(.writeRefusedByCheck)
        }
        workers[worker].writesPending.append(writes.count)
        let sendAt = timeline.now + delay
        writes.append(write(of: worker, checkedAt: timeline.now, sendAt: sendAt))
        timeline.add(.write, subject: writes.count - 1, at: sendAt)
    }

    /// Sends a write from the process.
    mutating func sendWrite(_ index: Int, timeline: inout Timeline) {
        let write = writes[index]
        // The process that planned the write may have died since.
        guard workers[write.worker].writesPending.contains(index) else { return }
        timeline.record(.writeSent(grant: write.grant, plannedAt: write.sendAt, isHeldUp: false))
        addArrival(of: index, within: Self.writeTime, timeline: &timeline)
    }

    /// Sends a write that the network delays for longer than any lease. Fencing tokens exist for such writes.
    mutating func writeAndForget(_ worker: Int, timeline: inout Timeline) {
        let write = write(of: worker, checkedAt: timeline.now, sendAt: timeline.now)
        writes.append(write)
        timeline.record(.writeSent(grant: write.grant, plannedAt: timeline.now, isHeldUp: true))
        addArrival(of: writes.count - 1, within: 2 * options.ttl, timeline: &timeline)
    }

    private mutating func addArrival(of index: Int, within time: Int64, timeline: inout Timeline) {
        let delay = 1 + workers[writes[index].worker].random.below(time)
        timeline.add(.writeArrival, subject: index, at: timeline.now + delay)
    }

    /// Returns the write that reaches the resource now.
    mutating func completeWrite(_ index: Int) -> PendingWrite {
        let write = writes[index]
        workers[write.worker].writesPending.removeAll { $0 == index }
        return write
    }
}
