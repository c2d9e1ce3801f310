import RedlockCore

/// What runs have reached: votes in each stage of a lock, pairs of these in a row, and thresholds of time.
package struct Coverage: Sendable {
    /// How far the attempt of a command has come when the answer is read.
    enum Stage: Int, CaseIterable {
        case asking, givenUp, held, lost, released
    }

    /// An answer to a command, and the stage in which it is read.
    struct Situation: Sendable {
        enum Kind: Int, CaseIterable {
            case take, numberedTake, raise, extend, repair, release
        }

        enum Vote: Int, CaseIterable {
            case granted, tooLow, refused, missing, error
        }

        let stage: Stage
        let kind: Kind
        let vote: Vote
        /// Whether it comes after the node timeout.
        let isLate: Bool
    }

    /// An instant at which a decision changes.
    enum Threshold: Int, CaseIterable {
        case answerAtTimeout, takeAtExpiry, extensionAtExpiry, releaseAtEnd, grantAtEnd, extensionAtEnd
    }

    /// How near to a threshold an event must be, in nanoseconds.
    private static let hair = WorldOptions.milliseconds(1)

    /// One bit for each situation, for each side of each threshold, and for each pair of situations.
    private var bits = [UInt64](repeating: 0, count: (Coverage.singles + Situation.count * Situation.count) / 64 + 1)
    private static let singles = Situation.count + 2 * Threshold.allCases.count

    package init() {}

    private mutating func set(_ bit: Int) { bits[bit / 64] |= 1 << UInt64(bit % 64) }
    private func has(_ bit: Int) -> Bool { bits[bit / 64] & 1 << UInt64(bit % 64) != 0 }

    /// - Parameter previous: What the same attempt met before.
    mutating func insert(_ situation: Situation, after previous: Situation?) {
        set(situation.number)
        if let previous { set(Self.singles + previous.number * Situation.count + situation.number) }
    }

    /// - Parameter left: The time from the event until the threshold, in nanoseconds.
    mutating func insert(_ threshold: Threshold, left: Int64) {
        if abs(left) <= Self.hair { set(threshold.number(isAfter: left <= 0)) }
    }

    package mutating func formUnion(_ other: Coverage) {
        for index in bits.indices { bits[index] |= other.bits[index] }
    }

    /// The number of situations, thresholds and pairs that were reached.
    package var count: Int { bits.reduce(0) { $0 + $1.nonzeroBitCount } }

    /// The situations and thresholds that can happen.
    private static let possible: [(bit: Int, words: String)] =
        Situation.possible.map { ($0.number, $0.words) }
        + Threshold.allCases.flatMap { threshold in
            (threshold.canBeCrossed ? [false, true] : [false]).map {
                (threshold.number(isAfter: $0), threshold.words(isAfter: $0))
            }
        }

    package static var possibleCount: Int { possible.count }

    /// The situations and thresholds that can happen and were not reached.
    package var missing: [String] { Self.possible.filter { !has($0.bit) }.map(\.words) }
}

extension Coverage.Situation {
    init(_ stage: Coverage.Stage, _ verb: Verb, _ answer: Answer, isLate: Bool) {
        (self.stage, self.isLate) = (stage, isLate)
        kind =
            switch verb {
            case .take(_, .numbered): .numberedTake
            case .take: .take
            case .raise: .raise
            case .extend: .extend
            case .repair: .repair
            case .release: .release
            }
        vote =
            switch answer {
            case .granted, .released: .granted
            case .tooLow: .tooLow
            case .refused: .refused
            case .missing: .missing
            case .failed, .clock, .identity, .key: .error
            }
    }

    private static let (kinds, votes) = (Kind.allCases.count, Vote.allCases.count)
    fileprivate static let count = Coverage.Stage.allCases.count * kinds * votes * 2

    fileprivate var number: Int {
        ((stage.rawValue * Self.kinds + kind.rawValue) * Self.votes + vote.rawValue) * 2
            + (isLate ? 1 : 0)
    }

    fileprivate static var possible: [Self] {
        Kind.allCases.flatMap { kind in
            kind.stages.flatMap { stage in
                kind.votes.flatMap { vote in
                    [false, true].map { Self(stage: stage, kind: kind, vote: vote, isLate: $0) }
                }
            }
        }
    }

    fileprivate var words: String { "\(kind)/\(vote)\(isLate ? "/late" : "") when \(stage)" }
}

extension Coverage.Situation.Kind {
    /// The stages in which the command can be answered.
    fileprivate var stages: [Coverage.Stage] {
        switch self {
        case .take, .numberedTake, .raise: Coverage.Stage.allCases
        case .extend, .repair: [.held, .lost, .released]
        case .release: [.givenUp, .released]
        }
    }

    /// The answers that ``Verb`` names for it.
    fileprivate var votes: [Coverage.Situation.Vote] {
        switch self {
        case .take, .repair: [.granted, .refused, .error]
        case .numberedTake: [.granted, .tooLow, .refused, .error]
        case .raise: Coverage.Situation.Vote.allCases
        case .extend: [.granted, .refused, .missing, .error]
        case .release: [.granted, .missing, .error]
        }
    }
}

extension Coverage.Threshold {
    /// No lease is granted or extended after its end.
    fileprivate var canBeCrossed: Bool { self != .grantAtEnd && self != .extensionAtEnd }

    fileprivate func number(isAfter: Bool) -> Int { Coverage.Situation.count + 2 * rawValue + (isAfter ? 1 : 0) }

    fileprivate func words(isAfter: Bool) -> String {
        let side = isAfter ? "just after" : "just before"
        return switch self {
        case .answerAtTimeout: "an answer \(side) the node timeout"
        case .takeAtExpiry: "a take \(side) the key expires"
        case .extensionAtExpiry: "an extension \(side) the key expires"
        case .releaseAtEnd: "a release \(side) the end of validity"
        case .grantAtEnd: "a grant \(side) the end of validity"
        case .extensionAtEnd: "an extension won \(side) the end of validity"
        }
    }
}

extension Profile {
    /// The least number of seeds for which ``coverageTarget`` holds.
    package static let seedsForCoverage = 2_000

    /// How many of the situations and thresholds a sweep must reach. It is about nine tenths of what was measured.
    package var coverageTarget: Int {
        switch self {
        case .restarts: 85
        case .fencing: 113
        case .rollout, .modes, .stores: 124
        case .tolerated, .clock, .amnesia, .chaos, .operators: 129
        }
    }
}
