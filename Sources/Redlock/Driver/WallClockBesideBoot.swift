internal import RedlockCore
internal import RedlockIO

/// A reader of the wall clock that does not mistake a process pause for a clock jump.
///
/// The engine detects jumps by comparing the wall clock with the monotonic boot clock. If the process is paused between
/// the two readings, the wall clock seems to have jumped ahead. So a reading that shows a jump is repeated, until the
/// boot clock has about the same value before and after the reading.
struct WallClockBesideBoot: Sendable {
    /// The threshold, in microseconds, above which a forward jump of the wall clock is verified by reading the clock
    /// again. Smaller jumps are passed to the engine unchanged.
    private static let grain: Int64 = 1_000
    /// The time limit for reading the wall clock, in nanoseconds. A slower reading is discarded, because the process
    /// may have been paused during it.
    private static let longestReading: Int64 = 100_000
    /// The maximum number of readings to verify a wall-clock jump. If every reading is too slow, no jump is reported.
    private static let readings = 8

    private let wall: @Sendable () -> Int64
    private let boot: @Sendable () -> Int64
    /// The wall clock minus the boot clock at the last reading, in microseconds.
    private var lead: Int64?

    init(_ source: any TimeSource) {
        self.init(wall: { source.wallMicroseconds }, boot: { source.nanoseconds })
    }

    init(wall: @escaping @Sendable () -> Int64, boot: @escaping @Sendable () -> Int64) {
        self.wall = wall
        self.boot = boot
    }

    /// Returns the wall-clock time at `now`, in microseconds since 1970. `now` must have just been read from the boot
    /// clock.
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
