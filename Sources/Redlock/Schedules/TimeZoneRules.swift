internal import RedlockIO
internal import RedlockPlatform
internal import RedlockText

/// A time zone, loaded from its file in the system's time zone database (RFC 8536).
///
/// libc is not used, because it has only one zone for the whole process, and switching zones with `setenv` would race
/// with all other threads.
package struct TimeZoneRules: Sendable {
    /// The maximum number of bytes read from a zone file. The files in tzdata are smaller than 4 kB.
    private static let fileBytes = 65_536

    /// The name of the zone, as shown in messages.
    package let name: String
    /// Whether the zone comes from the environment or the machine, and so may differ between processes.
    let isLocal: Bool
    /// The changes of the zone's offset, oldest first. Times are seconds since 1970, and offsets are seconds ahead of
    /// UTC.
    private var transitions: [(time: Int64, offset: Int64)] = []
    /// The yearly rule that applies from the last transition on.
    private var rule: TimeZoneRule?

    /// Loads a time zone by name.
    ///
    /// - Parameter given: The name of the zone; nil to use `CRON_TZ`, or else `TZ`, or else the machine's zone, as cron
    ///   does.
    /// - Throws: ``RedlockError`` with the code `invalidArgument` if there is no such zone.
    init(named given: String?) throws(RedlockError) {
        isLocal = given == nil
        let cronZone = environmentVariable("CRON_TZ").flatMap { $0.isEmpty ? nil : $0 }
        guard let zone = (given ?? cronZone ?? environmentVariable("TZ"))?.trimmingPrefix(":") else {
            // If /etc/localtime is missing, the zone is UTC.
            name = "of this machine"
            _ = load("/etc/localtime")
            return
        }
        name = zone.isEmpty ? "UTC" : String(zone)
        let folder = environmentVariable("TZDIR") ?? "/usr/share/zoneinfo"
        if ["UTC", "Etc/UTC"].contains(name) || load(name.hasPrefix("/") ? name : "\(folder)/\(name)") { return }
        rule = TimeZoneRule(zone)
        // POSIX reads `gmt+8` as eight hours behind UTC, and people as eight hours ahead. Only `TZ` keeps that meaning,
        // and so does a rule with dates or angle brackets, which nobody types by mistake.
        guard (rule?.offset(at: 0) ?? 0) == 0 || (given ?? cronZone) == nil || zone.contains(where: ",<".contains)
        else {
            throw RedlockError(
                .invalidArgument,
                "the time zone '\(name.excerpt())' is ambiguous, because POSIX reverses the sign of an offset; use a name such as Asia/Shanghai"
            )
        }
        guard rule != nil else {
            throw RedlockError(
                .invalidArgument,
                "\(folder.excerpt()) has no time zone '\(name.excerpt())'\(given == nil ? " (from CRON_TZ or TZ)" : ""); "
                    + InstallAdvice.unknownTimeZone)
        }
    }

    /// Returns the zone's offset in seconds ahead of UTC, at a time in seconds since 1970.
    func offset(at time: Int64) -> Int64 {
        if let rule, time >= transitions.last?.time ?? .min { return rule.offset(at: time) }
        return transitions.last { $0.time <= time }?.offset ?? 0
    }

    /// Loads a zone file. Returns false if the file is missing or is not a valid zone file.
    private mutating func load(_ path: String) -> Bool {
        guard var rest = try? Files.bytes(of: path, limit: Self.fileBytes)[...] else { return false }
        // The file contains the transitions twice: with 32-bit times, and then with 64-bit times. The last line is
        // the POSIX rule for later dates.
        guard Self.takeTransitions(from: &rest, timeBytes: 4) != nil,
            let transitions = Self.takeTransitions(from: &rest, timeBytes: 8)
        else { return false }
        self.transitions = transitions
        rule = TimeZoneRule(Substring(decoding: rest.dropFirst().dropLast(), as: UTF8.self))
        return true
    }

    /// Consumes a TZif header and its data block, and returns the transitions; nil if the data is malformed.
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

    /// Removes and returns up to `count` bytes from the front.
    fileprivate mutating func take(_ count: Int) -> Self {
        defer { self = dropFirst(count) }
        return prefix(count)
    }
}
