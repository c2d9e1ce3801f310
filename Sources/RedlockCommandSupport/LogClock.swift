internal import RedlockPlatform

/// The wall clock, for logs only.
package enum LogClock {
    /// The time in UTC to the microsecond, in the format of RFC 3339: `2026-02-03T04:05:06.123456Z`.
    package static var now: String {
        // Read `timespec` as two raw integers, to work around a compiler problem: `tv_sec` and `tv_nsec` do not compile
        // in release builds, where Swift looks for them in a module that cannot be imported.
        var (seconds, nanoseconds) = unsafe withUnsafeTemporaryAllocation(of: timespec.self, capacity: 1) { time in
            unsafe clock_gettime(CLOCK_REALTIME, time.baseAddress!)
            return unsafe UnsafeRawBufferPointer(time).loadUnaligned(as: (Int, Int).self)
        }
        var parts = unsafe tm()
        unsafe gmtime_r(&seconds, &parts)
        var text = [CChar](repeating: 0, count: 32)
        let count = unsafe strftime(&text, text.count, "%Y-%m-%dT%H:%M:%S", &parts)
        let second = String(decoding: text[..<count].map { UInt8(bitPattern: $0) }, as: UTF8.self)
        return "\(second).\(String(1_000_000 + nanoseconds / 1_000).dropFirst())Z"
    }
}
