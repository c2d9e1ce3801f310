import RedlockCore

// Work that is done once, or with a minimum hold.

extension Clients {
    /// Chooses the run of a job. Each request stands for a start at another minute of the period, so most are late.
    func chooseRun(_ worker: Int, _ timeline: inout Timeline) {
        let delay = Int64(workers[worker].requests) * 7 * 60_000
        let now = wallClock(of: workers[worker].client, at: timeline.now) / 1_000 + delay
        let times = DueTimes(every: SimulationOptions.runPeriod / 1_000_000, offset: 0, at: now)
        let due = times.startsEarly(at: now, skew: nil) ? times.next : times.last
        timeline.record(.work(caller: worker, .choseRun(lead: SimulationOptions.milliseconds(due - now))))
    }

    /// Begins the work under a lease, unless it has begun. False if it never begins: the lease is lost, or it is one of every
    /// seven that are stopped together with their grant.
    mutating func beginJob(_ worker: Int, _ network: inout Network, _ timeline: inout Timeline) -> Bool {
        guard !workers[worker].hasWorked, let lock = workers[worker].lock else { return true }
        guard options.scripted || !workers[worker].isLost && !workers[worker].requests.isMultiple(of: 7) else {
            return false
        }
        workers[worker].hasWorked = true
        timeline.record(.work(caller: worker, .began))
        feed(.beginWork(lock), to: workers[worker].client, &network, &timeline)
        return true
    }

    /// The input that ends work that is done once. Some of it fails. If it had all of its time, it counts even after a loss.
    mutating func endJob(_ worker: Int, _ lock: LockID, _ timeline: inout Timeline) -> Input {
        let isCutShort = workers[worker].isLost && timeline.now < workers[worker].holdUntil
        let end: WorkEnd =
            !workers[worker].random.chance(perMille: 700) ? .failed : isCutShort ? .interrupted : .succeeded
        timeline.record(.work(caller: worker, .ended(end)))
        return .finish(lock, end, remembered: Nanoseconds(options.memory))
    }
}
