/// Finds the few members of a long list that make a check fail, with far fewer runs than members.
///
/// A group that passes clears all of its members. One that fails is halved until one member is left (binary splitting: Hwang 1972).
package enum GroupTest {
    /// The members that fail alone. If two members hide each other's failure, they may be missed.
    package static func failing<Member>(of members: ArraySlice<Member>, fails: (ArraySlice<Member>) throws -> Bool)
        rethrows -> [Member]
    {
        var found: [Member] = []
        var rest = members
        // It follows the distance between failures.
        var size = members.count
        while !rest.isEmpty {
            var group = rest.prefix(size)
            if try fails(group) {
                var hasFailed = true
                while group.count > 1 {
                    let half = group.prefix(group.count / 2)
                    hasFailed = try fails(half)
                    group = hasFailed ? half : group[half.endIndex...]
                }
                // The group may have failed by chance, or by two members together.
                if try hasFailed || fails(group) { found += group }
                size = group.endIndex - rest.startIndex + size / 4
            } else {
                size *= 2
            }
            rest = rest[group.endIndex...]
        }
        return found
    }
}
