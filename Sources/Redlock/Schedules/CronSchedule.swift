package import RedlockJobs

/// A parsed cron expression: the five fields of a crontab line, with the extra syntax of a Kubernetes CronJob. Daylight
/// saving changes are handled as in Debian's cron(8).
package struct CronSchedule: Hashable, Sendable {
    /// A time zone as a function: takes a time in minutes since 1970, and returns the zone's offset from UTC in minutes
    /// (positive is east).
    package typealias Zone = (Int64) -> Int64

    private static let minutesPerDay: Int64 = 1_440
    /// An upper bound on the days between two runs. The rarest date is 29 February on a given weekday, which occurs at
    /// least every 40 years.
    private static let longestGap: Int64 = 41 * 366
    private static let nicknames = [
        "@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@weekly": "0 0 * * 0",
        "@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *",
    ]

    private let minutes: Field
    private let hours: Field
    private let days: Field
    private let months: Field
    private let weekdays: Field

    package init(_ text: String) throws(RedlockError) {
        let words = (Self.nicknames[text] ?? text).lowercased().split(whereSeparator: \.isWhitespace)
        guard words.count == 5 else {
            throw RedlockError(
                .invalidArgument,
                "a schedule must have five fields, not \(words.count): minute, hour, day, month and weekday, "
                    + "as in '0 3 * * *'")
        }
        minutes = try Field(words[0], name: "minute", limits: 0...59)
        hours = try Field(words[1], name: "hour", limits: 0...23)
        days = try Field(words[2], name: "day", limits: 1...31, allowsLast: true)
        months = try Field(
            words[3], name: "month", limits: 1...12, names: "jan feb mar apr may jun jul aug sep oct nov dec")
        weekdays = try Field(words[4], name: "weekday", limits: 0...7, names: "sun mon tue wed thu fri sat")
        // Reject an expression that crontab(5) and Kubernetes interpret differently. For example, take the day `*/2`
        // and the weekday `MON`. crontab requires both fields to match, because one begins with `*`. Kubernetes
        // requires only one to match, because neither is a plain `*`.
        guard (days.isStar || weekdays.isStar) == (days.isUnrestricted || weekdays.isUnrestricted) else {
            throw RedlockError(
                .invalidArgument,
                "the day '\(words[2])' with the weekday '\(words[4])' is ambiguous: crontab and Kubernetes disagree on whether "
                    + "both must match, or either. To match either, use ranges without *, as in 1-31/2. To match both, use * for "
                    + "the weekday, and let the job check it")
        }
    }

    /// Returns the most recent and the next due time as of `now`, in milliseconds since 1970. Returns nil if the job is
    /// never due, as on 30 February.
    package func times(at now: Int64, in zone: Zone) -> DueTimes? {
        let minute = now / 60_000
        guard let last = search(from: minute, by: -1, zone: zone),
            let next = search(from: minute + 1, by: 1, zone: zone)
        else {
            return nil
        }
        return DueTimes(last: last * 60_000, next: next * 60_000)
    }

    private func search(from start: Int64, by step: Int64, zone: Zone) -> Int64? {
        var minute = start
        while minute >= 0, abs(minute - start) <= Self.longestGap * Self.minutesPerDay {
            if isDue(at: minute, zone: zone) { return minute }
            // To search faster, advance by a whole day while the nearest matching date is more than two days away. This
            // cannot miss a due time, because local time differs from UTC by less than a day.
            let isNear = (-2...2).contains { matches(day: minute / Self.minutesPerDay + $0) }
            minute += isNear ? step : step * Self.minutesPerDay
        }
        return nil
    }

    /// Whether the job is due at this minute since 1970.
    ///
    /// A daylight saving change neither drops nor repeats a run at a fixed time of day:
    /// - If the change skips that time, the job is due right after the change.
    /// - If that time occurs twice, the job is due only the first time.
    ///
    /// A job whose minute or hour field begins with `*` is due whenever the local time matches.
    private func isDue(at minute: Int64, zone: Zone) -> Bool {
        let offset = zone(minute)
        guard !minutes.isStar, !hours.isStar else { return matches(minute + offset) }
        let skipped = max(offset - zone(minute - 1), 0)
        guard (0...skipped).contains(where: { matches(minute + offset - $0) }) else { return false }
        let setBack = zone(minute - Self.minutesPerDay) - offset
        return setBack <= 0 || zone(minute - setBack) == offset
    }

    private func matches(_ local: Int64) -> Bool {
        minutes.contains(local % 60) && hours.contains(local / 60 % 24) && matches(day: local / Self.minutesPerDay)
    }

    /// Whether the date matches the schedule. If both the day of the month and the weekday are restricted, matching
    /// either one is enough.
    private func matches(day: Int64) -> Bool {
        let date = CivilDate(days: day)
        let isDay = days.contains(date.day) || days.hasLast && CivilDate(days: day + 1).day == 1
        let isWeekday = weekdays.contains(date.weekday) || weekdays.contains(date.weekday + 7)
        return months.contains(date.month)
            && (days.isUnrestricted || weekdays.isUnrestricted ? isDay && isWeekday : isDay || isWeekday)
    }
}

extension CronSchedule {
    /// One cron field: a comma-separated list of `*`, `5` or `1-5`. Each item may have a step, as in `*/15` or `5/15`
    /// (every 15, starting at 5). `?` is the same as `*`.
    private struct Field: Hashable, Sendable {
        private var bits: UInt64 = 0
        let isStar: Bool
        let isUnrestricted: Bool
        /// Whether the list has `L`, the last day of the month.
        let hasLast: Bool

        init(_ text: Substring, name: String, limits: ClosedRange<Int>, names: String = "", allowsLast: Bool = false)
            throws(RedlockError)
        {
            let items = String(text.map { $0 == "?" ? "*" : $0 }).split(separator: ",")
            isStar = items.first?.first == "*"
            isUnrestricted = items.contains("*") || items.contains("*/1")
            hasLast = allowsLast && items.contains("l")
            for item in items.isEmpty ? [text] : items where !(allowsLast && item == "l") {
                guard let values = Self.values(item, limits: limits, names: names.split(separator: " ")) else {
                    throw RedlockError(
                        .invalidArgument,
                        "the \(name) of the schedule must be from \(limits.lowerBound) to \(limits.upperBound), "
                            + "written as *, 5, 1-5, 1,3 or */2\(allowsLast ? ", or L for the last day" : "")"
                            + (names.isEmpty ? "" : ", or as a name (\(names)); ranges must be ascending"))
                }
                for value in values { bits |= 1 << value }
            }
        }

        func contains(_ value: Int64) -> Bool { bits >> value & 1 == 1 }

        private static func values(_ item: Substring, limits: ClosedRange<Int>, names: [Substring])
            -> StrideThrough<Int>?
        {
            let parts = item.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
            guard let step = parts.count == 2 ? Int(parts[1]) : 1, step > 0 else { return nil }
            guard parts[0] != "*" else { return stride(from: limits.lowerBound, through: limits.upperBound, by: step) }
            let words = parts[0].split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false)
            let ends = words.compactMap { word in names.firstIndex(of: word).map { $0 + limits.lowerBound } ?? Int(word)
            }
            guard ends.count == words.count, ends.allSatisfy(limits.contains),
                let first = ends.first, let last = ends.last, first <= last
            else { return nil }
            guard parts.count == 2, ends.count == 1 else { return stride(from: first, through: last, by: step) }
            // An item such as `1/2` has no explicit end, so it runs to the field's last value. For weekdays, that value
            // is 6 (Saturday) and not 7, which is only another number for Sunday.
            let end = names.isEmpty ? limits.upperBound : limits.lowerBound + names.count - 1
            return stride(from: first, through: max(first, end), by: step)
        }
    }
}
