/// What machines decide by, besides their own state: the time, the rules and parameters, and random numbers.
///
/// A method that takes it `inout` may draw random numbers. It cannot be copied, because copies of the generator would
/// cost reference counting.
struct Context: ~Copyable {
    var now: Instant
    let policy: Policy
    /// Swapped in for a batch.
    var generator: any RandomNumberGenerator = NoChance()

    var rules: Rules { policy.rules }

    /// Read in place, because a copy would cost reference counting.
    var parameters: Parameters {
        @inline(__always) _read { yield policy.parameters }
    }

    /// A uniformly random number.
    mutating func random() -> UInt64 { generator.next() }
}

/// A placeholder while the generator is lent out.
private struct NoChance: RandomNumberGenerator {
    mutating func next() -> UInt64 { preconditionFailure("the generator was lent") }
}

/// The rules and parameters that a machine decides by.
///
/// They never change. This is a class, so that passing them to every decision copies one reference.
final class Policy: Sendable {
    let rules: Rules
    let parameters: Parameters
    /// The nodes that must grant, extend, and accept a fencing token.
    let quorum: Quorum
    let extensionQuorum: Quorum
    let acceptanceQuorum: Quorum
    let confirmationLifetime: Nanoseconds
    /// What all leases at rest share. It is not global, because threads would contend for its count of references.
    let rest = OnHeap(Hold.Activity())

    init(_ parameters: Parameters, defect: Defect? = nil) {
        rules = Rules(defect)
        self.parameters = parameters
        confirmationLifetime =
            defect == .withoutConfirmation
            ? Limits.longestUptime : rules.confirmationLifetime(maximumTTL: parameters.maximumTTL)
        let lists = rules.lists(parameters)
        quorum = Quorum(ofEach: lists, rules.quorum)
        extensionQuorum = Quorum(ofEach: lists, rules.extensionQuorum)
        acceptanceQuorum = Quorum(ofEach: lists, rules.acceptanceQuorum)
    }

    /// Whether keys that are gone before their time count as a sign of a clock that jumped.
    var noticesLostKeys: Bool { parameters.watchesClocks && rules.noticesLostKeys }

    func retryDelay(random: UInt64) -> Nanoseconds {
        rules.retryDelay(parameters.retryDelay, jitter: parameters.retryJitter, random: random)
    }

    func drift(of ttl: Nanoseconds) -> Nanoseconds {
        rules.drift(of: ttl, partsPerMillion: parameters.driftPartsPerMillion)
    }
}
