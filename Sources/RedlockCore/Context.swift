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
    /// The shortest time between two dials of a ``Confirmation``: 0.5 s by default.
    let dialPause: Nanoseconds
    let longestAttempt: Nanoseconds
    /// For how long a caller waits for the answers of late nodes: 3 s by default.
    let patience: Nanoseconds
    /// For how long after a node has stalled requests wait for it: the rest of the patience and one reconnect, 4.5 s by default.
    let stallWait: Nanoseconds
    /// An answer that takes longer shows an overload, and not just distance: 2 s by default. SQL servers and etcd get the whole patience,
    /// because a command waits there for the transaction before its own.
    let overloadDelay: Nanoseconds

    init(_ parameters: Parameters) {
        self.parameters = parameters
        quorum = Quorum(nodes: parameters.nodes, lists: parameters.lists)
        times = parameters.quarantineTimes
        confirmationLifetime = times.reaction * 5 / 6
        probeInterval = times.reaction / 3
        dialPause = times.reaction / 6
        longestAttempt = Rules.longestAttempt(parameters)
        patience = Rules.patience(nodeTimeout: parameters.nodeTimeout)
        overloadDelay = min(max(patience * 2 / 3, parameters.nodeTimeout * 2), patience)
        stallWait =
            parameters.reconnectWait > .zero ? patience - parameters.nodeTimeout + parameters.reconnectWait : .zero
    }

    func dialTimeout(of node: Int) -> Nanoseconds {
        max(parameters.connectTimeout, parameters.slowDials.nodes.contains(node) ? parameters.slowDials.timeout : .zero)
    }

    /// After this much silence, a new connection that answers replaces the open one: 1 s by default. MySQL and etcd answer a new
    /// connection while a slow commit blocks the open one, so they get the whole patience.
    func silenceBeforeReplacement(of node: Int) -> Nanoseconds {
        max(parameters.nodeTimeout * 2, probeInterval, parameters.unpipelined.contains(node) ? patience : .zero)
    }

    func retryDelay(random: UInt64) -> Nanoseconds {
        Rules.retryDelay(parameters.retryDelay, jitter: parameters.retryJitter, random: random)
    }

    func drift(of ttl: Nanoseconds) -> Nanoseconds {
        Rules.drift(of: ttl, partsPerMillion: parameters.driftPartsPerMillion)
    }
}
