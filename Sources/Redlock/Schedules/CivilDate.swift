internal import RedlockPlatform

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
        // Noon, because the C library subtracts leap seconds if the machine's time zone counts them.
        var noon = time_t(days * 86_400 + 43_200)
        var parts = unsafe tm()
        unsafe gmtime_r(&noon, &parts)
        year = unsafe Int64(parts.tm_year) + 1_900
        month = unsafe Int64(parts.tm_mon) + 1
        day = unsafe Int64(parts.tm_mday)
        weekday = unsafe Int64(parts.tm_wday)
    }

    /// The first day of a month, in days since 1 January 1970.
    static func firstDay(ofMonth month: Int64, year: Int64) -> Int64 {
        var parts = unsafe tm()
        unsafe (parts.tm_year, parts.tm_mon, parts.tm_mday) = (Int32(year - 1_900), Int32(month - 1), 1)
        return unsafe Int64(timegm(&parts)) / 86_400
    }
}
