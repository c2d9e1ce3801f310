extension Sequence {
    /// Groups the elements that have the same key. Unlike `Dictionary(grouping:by:)`, this keeps the groups in the
    /// order of their first elements. It takes quadratic time, so it suits only short sequences.
    package func grouped<Key: Equatable>(by key: (Element) -> Key) -> [(key: Key, members: [Element])] {
        var groups: [(key: Key, members: [Element])] = []
        for element in self {
            let value = key(element)
            if let index = groups.firstIndex(where: { $0.key == value }) {
                groups[index].members.append(element)
            } else {
                groups.append((key: value, members: [element]))
            }
        }
        return groups
    }
}
