import RedlockCore

/// The kind of lock that the clients of a run take on a resource.
package enum ResourceUse: String, Hashable, Sendable, CaseIterable {
    /// As an exclusive lock.
    case plain
    /// As an exclusive lock with minimum holds, and for a job.
    case kept
    /// By readers and writers.
    case shared
    /// By holders of one of ``SimulationOptions/permits`` permits.
    case permits
    /// Together with the other resources of this use: a lock has one or several of them.
    case several
    /// As an exclusive lock whose lease is often detached, and adopted from its ticket.
    case handed
}

extension SimulationOptions {
    package func use(of resource: Int) -> ResourceUse { resource < uses.count ? uses[resource] : .plain }

    /// How many clients can hold the resource, unless they are readers.
    func capacity(of resource: Int) -> Int { use(of: resource) == .permits ? permits : 1 }

    func wantsToken(_ client: Int, for resource: Int) -> Bool {
        client < fencedClients && [.plain, .several].contains(use(of: resource))
    }

    /// The resources that are locked together.
    var together: [Int] { uses.indices.filter { uses[$0] == .several } }

    /// The resource that stands for this one in what the checker is told. Of those that are locked together, it is the
    /// first.
    func representative(_ resource: Int) -> Int { use(of: resource) == .several ? together[0] : resource }

    /// How often a run of a job may fail.
    static let jobAttempts = 3

    /// The longest minimum hold, in nanoseconds.
    var memory: Int64 { 2 * ttl }
}

extension Randomness {
    /// Draws the minimum hold and the mode of a request.
    mutating func terms(on use: ResourceUse, options: SimulationOptions) -> (mode: Mode, minimumHold: Nanoseconds?) {
        switch use {
        case .plain, .handed: return (.exclusive, nil)
        case .kept:
            guard chance(perMille: 500) else { return (.exclusive, nil) }
            return (.exclusive, chance(perMille: 700) ? Nanoseconds(1 + below(options.memory)) : nil)
        case .shared: return (chance(perMille: options.readers) ? .shared : .exclusive, nil)
        case .permits: return (.permit(0, of: UInt16(options.permits)), nil)
        // A request for a single resource uses a plain lock.
        case .several: return (.exclusive, nil)
        }
    }

    /// Returns a random, sorted, non-empty subset of `together`: the resources that one request locks together.
    mutating func names(_ together: [Int]) -> [Int] {
        let wanted = within(1...Int64(together.count))
        var names = together
        while names.count > wanted { names.remove(at: Int(below(Int64(names.count)))) }
        return names
    }
}
