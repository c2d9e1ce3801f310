internal import RedlockCore
internal import RedlockIO

/// The engine's clock, in nanoseconds. Like `ContinuousClock`, this clock keeps running while the machine is suspended.
struct MonotonicClock: Sendable {
    private let source: any TimeSource
    /// The reference point for converting the engine's times to `ContinuousClock`. The initializer reads
    /// `ContinuousClock` first and the engine's clock second, so a converted lease expiry can be slightly early, but
    /// never late.
    private let origin: ContinuousClock.Instant
    private let originInstant: Instant

    init(_ source: any TimeSource) {
        self.source = source
        origin = .now
        originInstant = Instant(nanoseconds: source.nanoseconds)
    }

    func now() -> Instant { Instant(nanoseconds: source.nanoseconds) }

    /// The wall-clock time, in microseconds since 1970.
    var wall: Int64 { source.wallMicroseconds }
    var wallMilliseconds: Int64 { wall / 1_000 }

    func time(of instant: Instant) -> ContinuousClock.Instant {
        origin.advanced(by: .nanoseconds((instant - originInstant).count))
    }
}
