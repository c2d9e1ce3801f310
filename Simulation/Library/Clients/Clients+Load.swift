// Workers that run a user-described workload (``Load``).

extension Clients {
    mutating func awaitArrival(_ worker: Int, timeline: inout Timeline) {
        var state = workers[worker]
        guard let arrival = state.arrivals?.next(at: timeline.now, using: &state.random) else { return }
        state.resource = arrival.resource
        state.arrivedAt = arrival.at
        workers[worker] = state
        plan(worker, in: max(arrival.at - timeline.now, 1), timeline: &timeline)
    }

    mutating func advance(_ worker: Int, of load: Load, network: inout Network, timeline: inout Timeline) {
        let left = workers[worker].holdUntil - timeline.now
        switch workers[worker].phase {
        case .thinking:
            request(
                worker, resource: workers[worker].resource, ttl: options.ttl, wait: load.wait,
                autoRenew: options.autoRenewing > 0, limits: RequestLimits(), network: &network, timeline: &timeline)
        case .held where left > 0 && !workers[worker].isLost:
            if options.use(of: workers[worker].resource) == .plain {
                // The last write leaves early enough to arrive before the work ends.
                checkAndWrite(worker, in: max(min(options.checkToWrite, left - Self.writeTime), 1), timeline: &timeline)
            }
            plan(worker, in: min(options.checkToWrite, left), timeline: &timeline)
        default: endWork(worker, network: &network, timeline: &timeline)
        }
    }
}
