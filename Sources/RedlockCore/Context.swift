/// What a decision depends on, besides the state of its machine: the time, the settings, and random numbers.
///
/// A method that takes it `inout` may draw random numbers.
struct Context: ~Copyable {
    var now: Instant
    let policy: Policy
    /// Swapped in for a batch.
    var generator: any RandomNumberGenerator = PlaceholderGenerator()
    /// Only for explanations.
    var pauses = Pauses()

    var parameters: Parameters { policy.parameters }

    /// A uniformly random number.
    mutating func random() -> UInt64 { generator.next() }
}

/// A placeholder while the generator is lent out.
private struct PlaceholderGenerator: RandomNumberGenerator {
    mutating func next() -> UInt64 { preconditionFailure("the generator was lent") }
}

/// The parameters of an engine, and what follows from them. They never change.
final class Policy: Sendable {
    let parameters: Parameters
    let quorum: Quorum
    let times: QuarantineTimes
    /// For how long votes count after a ``Confirmation``: 2.5 s by default.
    let confirmationLifetime: Nanoseconds
    /// The time between two regular probes of a server: 1 s by default.
    let probeInterval: Nanoseconds
    let longestAttempt: Nanoseconds

    init(_ parameters: Parameters) {
        self.parameters = parameters
        quorum = Quorum(nodes: parameters.nodes, lists: parameters.lists)
        times = parameters.quarantineTimes
        confirmationLifetime = times.reaction * 5 / 6
        probeInterval = times.reaction / 3
        longestAttempt = Rules.longestAttempt(parameters)
    }

    func dialTimeout(of node: Int) -> Nanoseconds {
        max(parameters.connectTimeout, parameters.slowDials.nodes.contains(node) ? parameters.slowDials.timeout : .zero)
    }

    func retryDelay(random: UInt64) -> Nanoseconds {
        Rules.retryDelay(parameters.retryDelay, jitter: parameters.retryJitter, random: random)
    }

    func drift(of ttl: Nanoseconds) -> Nanoseconds {
        Rules.drift(of: ttl, partsPerMillion: parameters.driftPartsPerMillion)
    }
}
