/// Visits every state of a ``TickWorld`` once, breadth first, so a counterexample is a shortest one.
///
/// Commands and timers come in every order. A bound on the deviations keeps the number of states small.
package struct StateSearch: Sendable {
    /// The most states. They take about 2 GB.
    package static let limit = 30_000_000

    package private(set) var states = 0
    /// The distinct states of a single client.
    package private(set) var clientStates = 0
    package private(set) var steps = 0
    /// The most steps on the shortest way to a state.
    package private(set) var depth = 0
    /// Whether it was stopped before its end.
    package private(set) var isCut = false
    /// The first broken promise, and the steps to it. The search ends there.
    package private(set) var failure: (promise: String, steps: [String])?

    package init(_ world: TickWorld, deviations: Int, until isOver: () -> Bool = { false }) {
        var space = StateSpace(world, merging: true)
        var level = [(state: space.start(), way: Int32(-1), left: Int8(deviations))]
        // The most deviations that were left in each state.
        var seen = [level[0].state.canonicalHash: level[0].left]
        var ways: [(before: Int32, choice: StateSpace.Choice)] = []
        defer { (states, clientStates) = (seen.count, space.clientStates) }
        while !level.isEmpty {
            let current = level
            level = []
            for (index, (state, way, left)) in current.enumerated() {
                isCut = seen.count > Self.limit || index % 1_024 == 0 && isOver()
                guard !isCut else { return }
                for choice in space.choices(in: state, deviating: left > 0) {
                    var next = state
                    steps += 1
                    if let promise = space.take(choice, &next) {
                        let earlier = sequence(first: way) { $0 < 0 ? nil : ways[Int($0)].before }.dropLast()
                        failure = (promise, earlier.reversed().map { ways[Int($0)].choice.words } + [choice.words])
                        return
                    }
                    let (hash, rest) = (next.canonicalHash, left - (choice.isDeviation ? 1 : 0))
                    guard seen[hash] ?? -1 < rest else { continue }
                    seen[hash] = rest
                    ways.append((way, choice))
                    level.append((next, Int32(ways.count - 1), rest))
                }
            }
            if !level.isEmpty { depth += 1 }
        }
    }
}
