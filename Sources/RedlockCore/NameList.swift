// Several resources that are locked together: all of them or none, with one token and one vote of each node.
//
// The key of such a request has all of the names, so the request takes the way of every other one. It has a contention of
// its own. Requests of this process for one of the names are to it like requests of other processes: they meet on the nodes.

/// Names of resources as one key: each name with its length before it, in two bytes.
package enum NameList {
    /// - Parameter names: 2 to ``Limits/names`` different names, sorted, so that requests for the same names have the same key.
    package static func joined(_ names: [[UInt8]]) -> [UInt8] {
        names.flatMap { [UInt8(truncatingIfNeeded: $0.count >> 8), UInt8($0.count & 0xff)] + $0 }
    }

    /// The names of a key that ``joined(_:)`` made.
    package static func names(in key: [UInt8]) -> [[UInt8]] {
        var names: [[UInt8]] = []
        var place = 0
        while place + 2 <= key.count {
            let end = place + 2 + Int(key[place]) << 8 + Int(key[place + 1])
            guard end <= key.count else { break }
            names.append([UInt8](key[(place + 2)..<end]))
            place = end
        }
        return names
    }
}

extension Limits {
    /// The most resources of one request.
    package static let names = 32
}

extension Command {
    /// The names of the resources that it is for: one, or several.
    package var names: [[UInt8]] { mode == .several ? NameList.names(in: key) : [key] }
}

extension Reply {
    /// The answer that a name is taken, and for how many milliseconds; -1 for a key without an expiry.
    ///
    /// - Parameter name: The first name that is taken, by its place in the command.
    package static func taken(name: Int, milliseconds: Int64) -> Reply { .pair(Int64(-1 - name), milliseconds) }

    /// The place of the name that keeps a request out; nil if the answer does not say so.
    var takenName: Int? {
        guard case .pair(let number, _) = self, (-Int64(Limits.names)..<0).contains(number) else { return nil }
        return Int(-1 - number)
    }
}

extension AcquireRequest {
    /// Whether the two requests cannot be granted at the same time, because they want the same name.
    func overlaps(_ other: AcquireRequest) -> Bool {
        guard mode == .several || other.mode == .several else { return key == other.key }
        let names = Set(self.names)
        return other.names.contains { names.contains($0) }
    }

    private var names: [[UInt8]] { mode == .several ? NameList.names(in: key) : [key] }
}

extension Engine {
    /// Notes which name keeps a request out. Until the next attempt, it waits for this one.
    mutating func noteTaken(name: Int, _ slot: Int, attempt number: UInt32) {
        locks[slot].noteTaken(name: name, attempt: number)
        if let index = contentions.index(of: locks.contention(of: slot)) {
            contentions.noteTaken(name: name, at: index)
        }
    }
}
