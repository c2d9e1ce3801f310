/// A workload that the user has described. Simulated and real clients run the same workload.
///
/// Requests arrive on schedule, whether or not earlier requests were answered, so an outage fails as many requests as
/// in a real service. A holder works in short steps: it checks its lease, computes, and writes. Times are in
/// nanoseconds.
package struct Load: Hashable, Sendable {
    package enum Kind: String, Sendable, CaseIterable {
        case requests
        case job
        case leader
    }

    /// Longer than any run.
    static let forever = 7 * SettingValue.longestTime
    static let longestStep = 100 * Format.millisecond
    /// Without a rate, the time from the end of a client's request to its next one. `Redlock.lead` has the same delay
    /// between terms.
    static let rest = Format.second..<3 * Format.second / 2
    private static let firstJob = 100 * Format.millisecond

    package let kind: Kind
    /// The mean time between two requests; nil if each client asks again after its last one has ended.
    package let interval: Int64?
    /// The time under the lock is drawn from this range.
    package let work: ClosedRange<Int64>
    package let wait: Int64
    package let end: Int64

    /// When requests arrive, and for which lock. Without a rate, these are only the first request of each client.
    func requests(in schedule: FaultSchedule) -> [Arrival] {
        let options = schedule.options
        var random = Randomness(seed: schedule.seed, purpose: .workload, index: -1)
        // Without a rate, the first client has connected and won before the next one asks.
        let stagger = Self.firstJob + 4 * options.roundTrip
        let times =
            switch (interval, kind) {
            case (let interval?, .requests): random.poissonTimes(meanInterval: interval, until: end)
            case (let interval?, _): Array(stride(from: Self.firstJob, to: end, by: Int(interval)))
            case (nil, _): (0..<Int64(options.clients)).map { Self.firstJob + $0 * stagger }
            }
        return times.map { Arrival(at: $0, resource: Int(random.below(Int64(options.resources)))) }
    }

    /// The requests of each worker. As behind a load balancer, they go in turn to the clients that are not killed.
    package func arrivals(in schedule: FaultSchedule) -> [Arrivals] {
        let options = schedule.options
        var arrivals = Array(repeating: Arrivals(repeats: interval == nil), count: options.workers)
        let crashes = schedule.faults.filter { $0.kind == .killClient && interval != nil }
        var counts = Array(repeating: 0, count: options.clients)
        for (index, request) in requests(in: schedule).enumerated() {
            let running = counts.indices.filter { crashes.inForce(.killClient, on: $0, at: request.at) == nil }
            guard !running.isEmpty else { continue }
            let client = running[index % running.count]
            let worker = client * options.workersPerClient + counts[client] % options.workersPerClient
            arrivals[worker].planned.append(request)
            counts[client] += 1
        }
        return arrivals
    }
}

package struct Arrival: Sendable {
    package let at: Int64
    package let resource: Int
}

/// When one worker asks for which lock.
package struct Arrivals: Sendable {
    fileprivate let repeats: Bool
    fileprivate var planned: ArraySlice<Arrival> = []

    /// The requests of a process that starts at this time.
    package func starting(at time: Int64) -> Arrivals {
        Arrivals(repeats: repeats, planned: planned.drop { $0.at < time })
    }

    /// Takes the next request, which may be overdue. Without a rate, it follows after ``Load/rest``.
    package mutating func next(at now: Int64, using random: inout Randomness) -> Arrival? {
        guard planned.isEmpty, repeats else { return planned.popFirst() }
        return Arrival(at: now + Load.rest.lowerBound + random.below(Int64(Load.rest.count)), resource: 0)
    }
}
