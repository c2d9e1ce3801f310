/// The schedules that reached something new, for a sweep to vary.
package struct Corpus: Sendable {
    /// The most schedules that are kept. The oldest go first, because what they found was easiest to find.
    package static let limit = 256

    package private(set) var schedules: [Schedule] = []
    package private(set) var coverage = Coverage()

    package init() {}

    /// Keeps the schedule if its run has reached something new. The result depends on the order of the calls.
    ///
    /// - Parameter tookNewBranch: Whether it was the first to take a branch of the core's code.
    package mutating func offer(_ schedule: Schedule, _ reached: Coverage, tookNewBranch: Bool = false) {
        let before = coverage.count
        coverage.formUnion(reached)
        guard coverage.count > before || tookNewBranch else { return }
        if schedules.count == Self.limit { schedules.removeFirst() }
        schedules.append(schedule)
    }

    /// A small change of a kept schedule; nil if none is kept.
    package func variant(_ number: UInt64, _ profile: Profile) -> Schedule? {
        var random = Randomness(seed: number, .search)
        return schedules.isEmpty ? nil : random.choose(schedules).varied(profile, &random)
    }
}
