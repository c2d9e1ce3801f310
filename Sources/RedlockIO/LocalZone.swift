internal import RedlockPlatform

/// The time zone of this process: that of the variable `TZ`, or else the machine's.
package enum LocalZone {
    /// Reads the zone. Returns a message if `TZ` names none, because libc then silently uses UTC.
    package static func load() -> String? {
        tzset()
        guard let name = variable("TZ")?.trimmingPrefix(":"), !["", "UTC", "Etc/UTC"].contains(name) else { return nil }
        let folder = variable("TZDIR") ?? "/usr/share/zoneinfo"
        let path = name.hasPrefix("/") ? String(name) : "\(folder)/\(name)"
        return isZoneFile(path) || isRule(name)
            ? nil
            : "TZ is '\(name.excerpt())', and \(folder.excerpt()) has no such time zone; write a name such as Europe/Berlin, "
                + "and install tzdata"
    }

    /// How many minutes the local clock is ahead of UTC, at a minute since 1970.
    package static func offset(at minute: Int64) -> Int64 {
        var time = time_t(minute * 60)
        var parts = unsafe tm()
        unsafe localtime_r(&time, &parts)
        return unsafe Int64(parts.tm_gmtoff / 60)
    }

    private static func isZoneFile(_ path: String) -> Bool {
        guard let file = unsafe fopen(path, "re") else { return false }
        defer { unsafe fclose(file) }
        return "TZif".utf8.allSatisfy { unsafe fgetc(file) == $0 }
    }

    /// POSIX also allows the rule itself: a name and an offset, as in `CET-1CEST,M3.5.0,M10.5.0/3` or `<+04>-4`.
    private static func isRule(_ text: Substring) -> Bool {
        let rest = text.first == "<" ? text.drop { $0 != ">" }.dropFirst() : text.drop(while: \.isLetter)
        return text.count - rest.count >= 3 && rest.drop { "+-".contains($0) }.first?.isNumber == true
    }

    private static func variable(_ name: String) -> String? { unsafe getenv(name).map { unsafe String(cString: $0) } }
}
