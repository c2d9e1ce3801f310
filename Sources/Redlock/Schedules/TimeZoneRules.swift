internal import RedlockPlatform

/// A time zone, from its file in the system's database (RFC 8536).
///
/// libc knows one zone for the whole process, and choosing another by `setenv` would race with all other threads.
package struct TimeZoneRules: Sendable {
    /// The files of tzdata have less than 4 kB.
    private static let fileBytes = 65_536

    /// For messages.
    package let name: String
    /// Oldest first. Times are seconds since 1970, and offsets are seconds ahead of UTC.
    private var transitions: [(time: Int64, offset: Int64)] = []
    /// Applies from the last transition on.
    private var rule: TimeZoneRule?

    /// - Parameter given: Nil for the zone that cron would use.
    /// - Throws: ``RedlockError`` with the code `invalidArgument` if there is no such zone.
    init(named given: String?) throws(RedlockError) {
        let cronZone = environmentVariable("CRON_TZ").flatMap { $0.isEmpty ? nil : $0 }
        guard let zone = (given ?? cronZone ?? environmentVariable("TZ"))?.trimmingPrefix(":") else {
            // A machine without the file is in UTC.
            name = "of this machine"
            _ = load("/etc/localtime")
            return
        }
        name = zone.isEmpty ? "UTC" : String(zone)
        let folder = environmentVariable("TZDIR") ?? "/usr/share/zoneinfo"
        if ["UTC", "Etc/UTC"].contains(name) || load(name.hasPrefix("/") ? name : "\(folder)/\(name)") { return }
        // To POSIX, UTC+2 is west of Greenwich. Whoever passes that as an argument means the opposite.
        let isMisleading = given != nil && ["UTC", "GMT"].contains(zone.prefix(3))
        rule = isMisleading ? nil : TimeZoneRule(zone)
        guard rule != nil else {
            throw RedlockError(
                .invalidArgument,
                "\(folder.excerpt()) has no time zone '\(name.excerpt())'\(given == nil ? " (from CRON_TZ or TZ)" : ""); "
                    + InstallAdvice.unknownTimeZone)
        }
    }

    /// How many seconds the zone is ahead of UTC, at a time in seconds since 1970.
    func offset(at time: Int64) -> Int64 {
        if let rule, time >= transitions.last?.time ?? .min { return rule.offset(at: time) }
        return transitions.last { $0.time <= time }?.offset ?? 0
    }

    /// Returns false if there is no such file, or it is no zone.
    private mutating func load(_ path: String) -> Bool {
        let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }
        var bytes = [UInt8](repeating: 0, count: Self.fileBytes)
        let count = unsafe read(descriptor, &bytes, Self.fileBytes)
        var rest = bytes.prefix(max(count, 0))
        // The data is there twice, first with times of 32 bits. The last line is the rule.
        guard Self.takeTransitions(from: &rest, timeBytes: 4) != nil,
            let transitions = Self.takeTransitions(from: &rest, timeBytes: 8)
        else { return false }
        self.transitions = transitions
        rule = TimeZoneRule(Substring(decoding: rest.dropFirst().dropLast(), as: UTF8.self))
        return true
    }

    /// Reads a header and its data block; nil if they are malformed.
    private static func takeTransitions(from bytes: inout ArraySlice<UInt8>, timeBytes: Int) -> [(
        time: Int64, offset: Int64
    )]? {
        guard bytes.take(20).starts(with: "TZif".utf8) else { return nil }
        let indicatorCount = Int(bytes.take(4).bigEndian + bytes.take(4).bigEndian)
        let leapCount = Int(bytes.take(4).bigEndian)
        let timeCount = Int(bytes.take(4).bigEndian)
        let typeCount = Int(bytes.take(4).bigEndian)
        let characterCount = Int(bytes.take(4).bigEndian)
        guard typeCount > 0, timeCount * (timeBytes + 1) + typeCount * 6 <= bytes.count else { return nil }
        let times = (0..<timeCount).map { _ in bytes.take(timeBytes).bigEndian }
        let types = bytes.take(timeCount).map(Int.init)
        let offsets = (0..<typeCount).map { _ in Int64(Int32(truncatingIfNeeded: bytes.take(6).prefix(4).bigEndian)) }
        _ = bytes.take(characterCount + leapCount * (timeBytes + 4) + indicatorCount)
        guard types.allSatisfy(offsets.indices.contains) else { return nil }
        return [(.min, offsets[0])] + zip(times, types).map { ($0, offsets[$1]) }
    }
}

extension ArraySlice<UInt8> {
    fileprivate var bigEndian: Int64 { reduce(0) { $0 << 8 | Int64($1) } }

    /// Removes and returns up to this many bytes.
    fileprivate mutating func take(_ count: Int) -> Self {
        defer { self = dropFirst(count) }
        return prefix(count)
    }
}
