internal import RedlockCore
internal import RedlockIO

/// The clock of the engine. It counts the nanoseconds of `ContinuousClock`, which includes the time that the machine
/// is suspended.
struct MonotonicClock: Sendable {
    private let source: TimeSource
    /// One moment on both clocks. The engine's clock is read second, so that an end of validity is never converted to
    /// a later time.
    private let origin: ContinuousClock.Instant
    private let originInstant: Instant

    init(_ source: TimeSource = .machine) {
        self.source = source
        origin = .now
        originInstant = Instant(nanoseconds: source.nanoseconds)
    }

    func now() -> Instant { Instant(nanoseconds: source.nanoseconds) }

    /// Whether a test moves the clock. Then a turn takes no time, even if the clock moves meanwhile.
    var isManual: Bool { if case .manual = source { true } else { false } }

    /// Microseconds since 1970, by the wall clock.
    var wall: Int64 { source.wallMicroseconds }
    var wallMilliseconds: Int64 { wall / 1_000 }

    func time(of instant: Instant) -> ContinuousClock.Instant {
        origin.advanced(by: .nanoseconds((instant - originInstant).count))
    }
}
