internal import RedlockCore
internal import RedlockSimulation

/// The names of the resources of a live run, and their keys on the nodes.
enum LiveKeys {
    private static let stem = "redlock:live:"

    static func key(of resource: Int) -> String { "\(stem)\(resource)" }

    /// The resource whose name this key contains.
    static func resource(in key: [UInt8]) -> Int? {
        guard let end = key.firstRange(of: stem.utf8)?.upperBound else { return nil }
        return Int(String(decoding: key[end...], as: UTF8.self).prefix(while: \.isNumber))
    }

    static func counterKey(of resource: Int) -> String {
        String(decoding: Command.counterKey(of: [UInt8](key(of: resource).utf8)), as: UTF8.self)
    }

    static func resourcesByKey(count: Int) -> [[UInt8]: Int] {
        var resources: [[UInt8]: Int] = [:]
        for resource in 0..<count { resources[Array(key(of: resource).utf8)] = resource }
        return resources
    }

    /// The owner ID in the value of a key. Empty for a reservation, because nobody holds the lock then.
    static func ownerID(in value: String) -> String {
        isReservation(value) ? "" : String(value.prefix(WireOwnerID.length))
    }

    /// The longest time for which the library sets a key with this value, in nanoseconds.
    static func longestLife(of value: String, _ options: SimulationOptions) -> Int64 {
        isReservation(value) ? longestReservation(options) : options.ttl
    }

    /// A reservation lasts as long as an entry in the wait queue, whatever the TTL is. In nanoseconds, rounded up to
    /// whole milliseconds.
    static func longestReservation(_ options: SimulationOptions) -> Int64 {
        let lifetime = Nanoseconds(2 * options.fallbackDelay) + Limits.entryMargin
        return SimulationOptions.milliseconds(lifetime.millisecondsRoundedUp)
    }

    private static func isReservation(_ value: String) -> Bool { StoredValue([UInt8](value.utf8)) == .reserved }
}
