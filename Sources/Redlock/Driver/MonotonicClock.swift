internal import RedlockCore
internal import RedlockIO

/// The engine's clock, in nanoseconds. Like `ContinuousClock`, this clock keeps running while the machine is suspended.
struct MonotonicClock: Sendable {
    private let source: TimeSource
    /// The reference point for converting the engine's times to `ContinuousClock`. The initializer reads
    /// `ContinuousClock` first and the engine's clock second, so a converted lease expiry can be slightly early, but
    /// never late.
    private let origin: ContinuousClock.Instant
    private let originInstant: Instant

    init(_ source: TimeSource = .machine) {
        self.source = source
        origin = .now
        originInstant = Instant(nanoseconds: source.nanoseconds)
    }

    func now() -> Instant { Instant(nanoseconds: source.nanoseconds) }

    /// Whether a test advances the clock manually. If so, the driver assumes that a loop iteration takes no time, even
    /// if the test advances the clock meanwhile.
    var isManual: Bool { if case .manual = source { true } else { false } }

    /// The wall-clock time, in microseconds since 1970.
    var wall: Int64 { source.wallMicroseconds }
    var wallMilliseconds: Int64 { wall / 1_000 }

    func time(of instant: Instant) -> ContinuousClock.Instant {
        origin.advanced(by: .nanoseconds((instant - originInstant).count))
    }
}
