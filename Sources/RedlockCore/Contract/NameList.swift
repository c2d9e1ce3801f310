// Several resources that are locked together: all of them or none, with one owner ID and one vote of each node.
//
// The key of such a request has all of the names, so the request takes the way of every other one. It has a contention of
// its own. Requests of this process for one of the names do not queue behind it: they contend with it on the nodes.

/// Names of resources as one key: each name with its length before it, in two bytes.
package enum NameList {
    /// - Parameter names: 1 to ``Limits/names`` different names, sorted, so that requests for the same names have the same key.
    package static func joined(_ names: [[UInt8]]) -> [UInt8] {
        names.flatMap { [UInt8(truncatingIfNeeded: $0.count >> 8), UInt8($0.count & 0xff)] + $0 }
    }

    /// The names of a key that ``joined(_:)`` made.
    package static func names(in key: [UInt8]) -> [[UInt8]] {
        var names: [[UInt8]] = []
        var position = 0
        while position + 2 <= key.count {
            let end = position + 2 + Int(key[position]) << 8 + Int(key[position + 1])
            guard end <= key.count else { break }
            names.append([UInt8](key[(position + 2)..<end]))
            position = end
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
