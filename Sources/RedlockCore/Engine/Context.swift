/// The inputs of a decision, other than the state machine's own state: the time, the settings, and random numbers.
///
/// A method that takes the context `inout` may draw random numbers.
struct Context: ~Copyable {
    var now: Instant
    let policy: Policy
    /// The driver's random generator, borrowed for one call of `Engine.handle`.
    var generator: any RandomNumberGenerator = PlaceholderGenerator()
    /// The recent pauses of this process. They are used only to explain failures, and never for decisions.
    var pauses = ProcessPauses()

    /// A uniformly random number.
    mutating func random() -> UInt64 { generator.next() }
}

/// A placeholder for ``Context/generator``, until the driver's generator is swapped in.
private struct PlaceholderGenerator: RandomNumberGenerator {
    mutating func next() -> UInt64 { preconditionFailure("the placeholder generator must not be used") }
}
