/// What a decision depends on, besides the state of its machine: the time, the settings, and random numbers.
///
/// A method that takes it `inout` may draw random numbers.
struct Context: ~Copyable {
    var now: Instant
    let policy: Policy
    /// Swapped in for a batch.
    var generator: any RandomNumberGenerator = PlaceholderGenerator()
    /// Only for explanations.
    var pauses = ProcessPauses()

    /// A uniformly random number.
    mutating func random() -> UInt64 { generator.next() }
}

/// A placeholder while the generator is lent out.
private struct PlaceholderGenerator: RandomNumberGenerator {
    mutating func next() -> UInt64 { preconditionFailure("the placeholder generator must not be used") }
}
