import RedlockCore

/// Describes a fault schedule in sentences for the user.
package enum Explanation {
    /// The deployment, the lock and the workload.
    package static func setup(of schedule: FaultSchedule) -> [String] {
        let options = schedule.options
        let stores = NodeStore.allCases.filter(options.has).map {
            $0 == .redis
                ? "redis with persistence \(options.persistence.rawValue)\(options.declaresDurable ? ", declared durable" : "")"
                : $0.rawValue
        }
        let switches = [("clock watch", options.watchesClocks), ("fencing", options.fencedClients > 0)]
            .map { "\($0) \($1 ? "on" : "off")" }
        let lock =
            switch options.lock {
            case .library:
                "quarantine \(options.toleratesAmnesia ? Format.length(options.usualQuarantine) : "off"), "
                    + switches.joined(separator: ", ")
            case .textbook:
                "textbook Redlock, quorum \(options.textbook.quorum ?? options.quorum), "
                    + "retry delay \(Notation.timeRange.write(options.textbook.retryDelay))"
            case .adapter: "the library behind --client"
            }
        return [
            "Deployment: \(Format.count(options.nodes, "node")) (\(stores.joined(separator: ", "))), "
                + "\(Format.count(options.clients, "client")), round trip \(Format.length(3 * options.delay + options.jitter))",
            "Lock:       TTL \(Format.length(options.ttl)), \(lock)",
            "Workload:   \(workload(options)); seed \(schedule.seed)",
        ] + Mutant.all.filter { $0.name == schedule.mutant }.map { "Mutant:     \($0.name): \($0.summary)" }
    }

    private static func workload(_ options: SimulationOptions) -> String {
        guard let load = options.load else { return options.scripted ? "a script" : "random requests" }
        func time(_ length: Int64) -> String { length == Load.forever ? "forever" : Format.length(length) }
        let rate =
            load.interval.map { "one every \(time($0))" + (load.kind == .requests ? " on average" : "") }
            ?? "on every client, resting \(time(Load.rest.lowerBound)) to \(time(Load.rest.upperBound)) between runs"
        let work = Set([load.work.lowerBound, load.work.upperBound]).sorted().map(time).joined(separator: " to ")
        return "\(load.kind), \(rate), work \(work), wait \(time(load.wait)), "
            + "\(Format.count(options.resources, "lock")), for \(time(load.end))"
    }

    /// The setup, and the first faults and steps in order of time.
    package static func lines(_ schedule: FaultSchedule, events limit: Int = 12) -> [String] {
        let events =
            schedule.faults.map { ($0.at, $0.sentence) }
            + schedule.script.map { ($0.at, $0.sentence(schedule.options)) }
        let lines = events.sorted { $0.0 < $1.0 }.prefix(limit).map { "  at \(Format.seconds($0)): \($1)" }
        return setup(of: schedule) + ["Faults:     \(schedule.faults.count)"] + lines
            + (events.count > limit ? ["  and \(events.count - limit) more"] : [])
    }
}

extension FaultSchedule.Step {
    fileprivate func sentence(_ options: SimulationOptions) -> String {
        let client = "\(client: worker / options.workersPerClient)"
        let terms = [("TTL", ttl), ("wait", wait), ("maximum hold", maximumHold)].filter { $1 > 0 }
            .map { ", \($0) \(Format.length($1))" }.joined()
        return switch action {
        case .acquire:
            "\(client) requests lock \(Format.letter(resource))\(terms)" + (autoRenew ? ", with renewal" : "")
        case .extend: "\(client) extends its lease\(terms)"
        case .release: "\(client) releases its lock"
        case .cancel: "\(client) cancels its request"
        case .write: "\(client) checks its lease, and writes \(Format.length(delay)) later"
        }
    }
}
