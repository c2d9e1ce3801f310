import RedlockCore
import RedlockJobs

// Workers that run jobs, or work with a minimum hold. For jobs, this file drives the library's `JobMachine`.

/// What a worker keeps while it holds the lock of a job.
struct SimulatedJob: Sendable {
    var machine: JobMachine
    /// Counts the periods since 1970.
    let run: Int64
    /// What the worker does in its next step; nil while it waits for the nodes.
    var action: JobMachine.Action? = .askNodes
    var nodeRequest: AdminRequestID?
    /// Nil until the work has ended.
    var outcome: RunAttempt.Outcome?
    var retriesLeft = 5
}

extension Clients {
    /// Begins the work under a lease, unless it has begun. False if it never begins: the lease is lost, or it is one of
    /// every seven that are stopped together with their grant.
    mutating func beginWork(_ worker: Int, network: inout Network, timeline: inout Timeline) -> Bool {
        guard !workers[worker].hasWorked, let session = workers[worker].session else { return true }
        guard options.scripted || !workers[worker].isLost && !workers[worker].requests.isMultiple(of: 7) else {
            return false
        }
        workers[worker].hasWorked = true
        timeline.record(.work(caller: worker, .began))
        feed(.keepMinimumHold(session), to: workers[worker].client, network: &network, timeline: &timeline)
        if let request = workers[worker].request, request.minimumHold != nil {
            extend(worker, ttl: request.ttl.count, network: &network, timeline: &timeline)
        }
        return true
    }

    /// The job of a worker that has been granted its lock. A run is due every few TTLs, so several clients ask for
    /// each.
    func job(of worker: Int, at time: Int64) -> SimulatedJob {
        let client = workers[worker].client
        let now = wallClock(of: client, at: time) / 1_000
        let period = 4 * options.memory / 1_000_000
        let run = Run(name: String(now / period), times: DueTimes(every: period, offset: 0, at: now))
        let machine = JobMachine(
            RunRequest(run, attempts: SimulationOptions.jobAttempts, retryDelay: 10, retention: 366 * 86_400_000),
            lock: SimulatedNode.key(of: workers[worker].resource),
            holder: RunAttempt.Holder(name: "client \(client)", lease: ""), quorum: processes[client].engine.quorum,
            at: now)
        return SimulatedJob(machine: machine, run: now / period)
    }

    mutating func stepJob(_ worker: Int, network: inout Network, timeline: inout Timeline) {
        guard let job = workers[worker].job, let action = job.action else { return }
        let time = clientTime(workers[worker].client, at: timeline.now)
        let isValid = !workers[worker].isLost && !workers[worker].isUnconfirmed && time < workers[worker].validUntil
        guard isValid || workers[worker].hasWorked, job.retriesLeft > 0 else {
            return release(worker, network: &network, timeline: &timeline)
        }
        switch action {
        case .askNodes, .retry: askNodes(forJobOf: worker, network: &network, timeline: &timeline)
        case .work where !workers[worker].hasWorked:
            workers[worker].hasWorked = true
            timeline.record(.work(caller: worker, .beganRun(job.run)))
            plan(worker, in: max(workers[worker].holdUntil - timeline.now, 1), timeline: &timeline)
        case .work:
            let succeeds = isValid && workers[worker].random.chance(perMille: 500)
            let outcome: RunAttempt.Outcome = succeeds ? .succeeded : .failed(reason: "")
            let now = wallClock(of: workers[worker].client, at: timeline.now) / 1_000
            workers[worker].job?.outcome = outcome
            workers[worker].job?.machine.finish(outcome, at: now)
            askNodes(forJobOf: worker, network: &network, timeline: &timeline)
        case .release, .decline:
            if job.outcome == .succeeded, isValid {
                timeline.record(.work(caller: worker, .storedSuccess(run: job.run)))
            }
            release(worker, network: &network, timeline: &timeline)
        }
    }

    private mutating func askNodes(forJobOf worker: Int, network: inout Network, timeline: inout Timeline) {
        guard let request = workers[worker].job?.machine.nodeRequest else { return }
        let id = nextAdminRequest()
        workers[worker].job?.action = nil
        workers[worker].job?.nodeRequest = id
        feed(.adminRequest(id, request), to: workers[worker].client, network: &network, timeline: &timeline)
    }

    /// Passes the answers to the job that has asked. Nobody waits for the answer to an operator.
    mutating func receive(_ answers: [AdminRequest.Answers], to id: AdminRequestID, timeline: inout Timeline) {
        guard let worker = workers.firstIndex(where: { $0.phase == .held && $0.job?.nodeRequest == id }) else { return }
        let action = workers[worker].job?.machine.receive(answers)
        workers[worker].job?.action = action
        guard case .retry = action else { return plan(worker, in: 1, timeline: &timeline) }
        workers[worker].job?.retriesLeft -= 1
        plan(worker, in: options.retryDelay, timeline: &timeline)
    }

    mutating func nextAdminRequest() -> AdminRequestID {
        adminRequestCount += 1
        return AdminRequestID(number: adminRequestCount)
    }
}
