// A multi-resource lock acquires all of its resources or none, with one owner ID and one vote per node.
//
// All the resource names are encoded in one key, so the engine can handle the request like any other. Within a process,
// only requests with the same key queue behind each other. So a request for `a` and a request for `[a, b]` compete on
// the nodes, even if both come from the same process. See ``NameQueues`` for requests that have a name in common.

/// Encodes several resource names as one key. Each name is preceded by its length in two bytes.
package enum NameList {
    /// Encodes the resource names as one key.
    ///
    /// - Parameter names: 1 to ``Limits/names`` names, without duplicates. They must be sorted, so that requests for
    ///   the same names have the same key.
    package static func joined(_ names: [[UInt8]]) -> [UInt8] {
        names.flatMap { [UInt8(truncatingIfNeeded: $0.count >> 8), UInt8($0.count & 0xff)] + $0 }
    }

    /// Decodes the resource names from a key that ``joined(_:)`` created.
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
    /// The maximum number of resources in one request.
    package static let names = 32
}

extension Command {
    /// The names of the resources to which the command applies: one name, or several for a multi-resource lock.
    package var names: [[UInt8]] { mode == .several ? NameList.names(in: key) : [key] }
}
