/// A time zone in the POSIX `TZ` format, such as `JST-9` or `CET-1CEST,M3.5.0,M10.5.0/3`. The same rule applies every
/// year. Times are in seconds.
struct TimeZoneRule: Sendable {
    /// The offset of standard time from UTC, in seconds (positive is east).
    private let standardOffset: Int64
    private var summer: (offset: Int64, start: Change, end: Change)?

    /// The start or end of daylight saving time. `M3.5.0/2` means the last (5) Sunday (0) of March (3) at 02:00, in the
    /// local time before the change.
    private struct Change {
        let month: Int64
        let week: Int64
        let weekday: Int64
        let time: Int64

        init?(_ text: Substring) {
            let parts = text.split(separator: "/")
            let date = (parts.first ?? "").dropFirst().split(separator: ".").compactMap { UInt8($0) }.map(Int64.init)
            guard text.first == "M", date.count == 3, let time = seconds(in: parts.dropFirst().first ?? "2") else {
                return nil
            }
            month = date[0]
            week = date[1]
            weekday = date[2]
            self.time = time
        }

        func localTime(in year: Int64) -> Int64 {
            let first = CivilDate.firstDay(ofMonth: month, year: year)
            let day = first + (weekday - CivilDate(days: first).weekday + 7) % 7 + (week - 1) * 7
            return (CivilDate(days: day).month == month ? day : day - 7) * 86_400 + time
        }
    }

    /// Parses a POSIX `TZ` string. Returns nil if the text is malformed or uses an unsupported form.
    init?(_ text: Substring) {
        let parts = text.split(separator: ",")
        var zones = parts.first ?? ""
        guard let offset = Self.takeOffset(from: &zones) else { return nil }
        standardOffset = offset
        guard !zones.isEmpty else { return }
        guard parts.count == 3, let start = Change(parts[1]), let end = Change(parts[2]) else { return nil }
        summer = (Self.takeOffset(from: &zones) ?? offset + 3_600, start, end)
    }

    func offset(at time: Int64) -> Int64 {
        guard let summer else { return standardOffset }
        let year = CivilDate(days: time / 86_400).year
        let start = summer.start.localTime(in: year) - standardOffset
        let end = summer.end.localTime(in: year) - summer.offset
        // In the southern hemisphere, daylight saving time spans the new year, so `start` is after `end`.
        let isSummer = start <= end ? (start..<end).contains(time) : !(end..<start).contains(time)
        return isSummer ? summer.offset : standardOffset
    }

    /// Consumes a zone name and its offset, such as `CET-1` or `<+04>-4`. Returns the offset in seconds with the sign
    /// reversed, because POSIX offsets are positive west of UTC.
    private static func takeOffset(from text: inout Substring) -> Int64? {
        let rest = text.first == "<" ? text.drop { $0 != ">" }.dropFirst() : text.drop(while: \.isLetter)
        guard text.count - rest.count >= 3 else { return nil }
        let digits = rest.prefix { $0.isNumber || "+-:".contains($0) }
        text = rest[digits.endIndex...]
        return seconds(in: digits).map { -$0 }
    }

    /// Parses `[-]hours[:minutes[:seconds]]` into seconds.
    private static func seconds(in text: Substring) -> Int64? {
        let words = text.trimmingPrefix("-").split(separator: ":")
        let numbers = words.compactMap { UInt8($0) }
        guard !words.isEmpty, numbers.count == words.count else { return nil }
        let total = zip(numbers, [3_600, 60, 1] as [Int64]).reduce(0) { $0 + Int64($1.0) * $1.1 }
        return text.first == "-" ? -total : total
    }
}
