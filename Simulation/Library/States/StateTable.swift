/// Gives each distinct state a number, so that a world of states is a few numbers.
///
/// States are compared by a hash of all their stored properties, read by reflection. That is slow, and happens once for each
/// step of a single client or node. In return the core needs no conformances for it, and no new property can be forgotten.
struct StateTable<State> {
    private(set) var states: [State] = []
    /// For look-up only, because the order of a dictionary differs between runs.
    private var numbers: [Int: Int32] = [:]

    /// Properties of the engine that no decision depends on, or that never change.
    private static var ignored: Set<String> { ["policy", "pauses", "spareParts", "defects"] }

    /// - Parameter merging: If false, the state gets a new number without a comparison.
    mutating func number(of state: State, merging: Bool) -> Int32 {
        if merging {
            var hasher = Hasher()
            Self.hash(state, ignoring: Self.ignored, into: &hasher)
            let hash = hasher.finalize()
            if let number = numbers[hash] { return number }
            numbers[hash] = Int32(states.count)
        }
        states.append(state)
        return Int32(states.count - 1)
    }

    private static func hash(_ value: Any, ignoring ignored: Set<String>, into hasher: inout Hasher) {
        if let value = value as? any Hashable { return value.hash(into: &hasher) }
        let mirror = Mirror(reflecting: value)
        hasher.combine(mirror.children.count)
        if mirror.displayStyle == .enum { hasher.combine(mirror.children.first?.label ?? "\(value)") }
        for (label, child) in mirror.children where !ignored.contains(label ?? "") {
            hash(child, ignoring: ignored, into: &hasher)
        }
    }
}

/// Gives each distinct value a number.
struct Numbering<Value: Hashable> {
    private(set) var values: [Value] = []
    private var numbers: [Value: Int32] = [:]

    mutating func number(of value: Value) -> Int32 {
        if let number = numbers[value] { return number }
        numbers[value] = Int32(values.count)
        values.append(value)
        return Int32(values.count - 1)
    }
}
