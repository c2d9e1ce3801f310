/// A time zone that is the same each year, as POSIX writes it: `JST-9`, or `CET-1CEST,M3.5.0,M10.5.0/3`. Times are in seconds.
struct TimeZoneRule: Sendable {
    /// Ahead of UTC.
    private let standardOffset: Int64
    private var summer: (offset: Int64, start: Change, end: Change)?

    /// `M3.5.0/2` is 02:00 on the last (5) Sunday (0) of March, by the clock before the change.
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

    /// Nil for any other text.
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
        // In the south, summer includes the turn of the year.
        let isSummer = start <= end ? (start..<end).contains(time) : !(end..<start).contains(time)
        return isSummer ? summer.offset : standardOffset
    }

    /// Reads a name and its offset, such as `CET-1` or `<+04>-4`. POSIX counts hours to the west.
    private static func takeOffset(from text: inout Substring) -> Int64? {
        let rest = text.first == "<" ? text.drop { $0 != ">" }.dropFirst() : text.drop(while: \.isLetter)
        guard text.count - rest.count >= 3 else { return nil }
        let digits = rest.prefix { $0.isNumber || "+-:".contains($0) }
        text = rest[digits.endIndex...]
        return seconds(in: digits).map { -$0 }
    }

    /// Reads `[-]hours[:minutes[:seconds]]`.
    private static func seconds(in text: Substring) -> Int64? {
        let words = text.trimmingPrefix("-").split(separator: ":")
        let numbers = words.compactMap { UInt8($0) }
        guard !words.isEmpty, numbers.count == words.count else { return nil }
        let total = zip(numbers, [3_600, 60, 1] as [Int64]).reduce(0) { $0 + Int64($1.0) * $1.1 }
        return text.first == "-" ? -total : total
    }
}
