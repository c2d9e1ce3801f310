internal import RedlockCore
internal import RedlockIO

/// The wall clock, read together with the boot clock.
///
/// A process can be stopped between the two readings. Then the wall clock seems to have gained. So a reading that
/// shows a gain is repeated, until the boot clock reads about the same before and after it.
struct WallClockBesideBoot: Sendable {
    /// The smallest gain that is checked, in microseconds. Smaller gains are passed to the core unchanged.
    private static let grain: Int64 = 1_000
    /// The longest time that a valid reading may take, in nanoseconds.
    private static let longestReading: Int64 = 100_000
    /// The largest number of repeated readings. If a machine completes none of them in time, the gain is not
    /// reported.
    private static let readings = 8

    private let wall: @Sendable () -> Int64
    private let boot: @Sendable () -> Int64
    /// How far the wall clock was ahead of the boot clock at the last reading, in microseconds.
    private var lead: Int64?

    init(_ source: TimeSource = .machine) {
        self.init(wall: { source.wallMicroseconds }, boot: { source.nanoseconds })
    }

    init(wall: @escaping @Sendable () -> Int64, boot: @escaping @Sendable () -> Int64) {
        self.wall = wall
        self.boot = boot
    }

    /// Returns the wall clock in microseconds since 1970, at an instant that was read from the boot clock a moment
    /// ago.
    mutating func reading(at now: Instant) -> Int64 {
        let base = now.nanoseconds / 1_000
        var latest = wall() - base
        if let lead, latest - lead > Self.grain { latest = settledLead() ?? lead }
        lead = latest
        return base + latest
    }

    private func settledLead() -> Int64? {
        var before = boot()
        for _ in 0..<Self.readings {
            let wall = wall()
            let after = boot()
            if after - before <= Self.longestReading { return wall - before / 1_000 }
            before = after
        }
        return nil
    }
}
