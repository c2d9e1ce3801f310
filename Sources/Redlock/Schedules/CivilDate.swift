/// A day of the Gregorian calendar.
package struct CivilDate: Hashable, Sendable {
    package let year: Int64
    /// The month, from 1 to 12.
    package let month: Int64
    /// The day of the month, from 1 to 31.
    package let day: Int64
    /// The day of the week, from 0 (Sunday) to 6 (Saturday).
    let weekday: Int64

    /// Creates the date that is `days` days after 1 January 1970.
    package init(days: Int64) {
        // This calculation starts each year in March, so that the leap day is the last day of the year. Day 0 is 1
        // March of the year 0, a Wednesday.
        let days = days + 719_468
        let dayOfEra = days % 146_097
        let yearOfEra = (dayOfEra - dayOfEra / 1_460 + dayOfEra / 36_524 - dayOfEra / 146_096) / 365
        let dayOfYear = dayOfEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
        let march = (5 * dayOfYear + 2) / 153
        month = march < 10 ? march + 3 : march - 9
        year = days / 146_097 * 400 + yearOfEra + (month <= 2 ? 1 : 0)
        day = dayOfYear - (153 * march + 2) / 5 + 1
        weekday = (days + 3) % 7
    }

    /// The first day of a month, in days since 1 January 1970.
    static func firstDay(ofMonth month: Int64, year: Int64) -> Int64 {
        let years = month <= 2 ? year - 1 : year
        let march = (month + 9) % 12
        return 365 * years + years / 4 - years / 100 + years / 400 + (153 * march + 2) / 5 - 719_468
    }
}
