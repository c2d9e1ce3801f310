import RedlockTestSupport
import Testing

@testable import Redlock
@testable import RedlockJobs

@Suite("Dates and due times", .throttled(.tasks))
struct ScheduleTests {
    @Test("Each date follows the day before it, across leap years and centuries")
    func dates() {
        var (year, month, day): (Int64, Int64, Int64) = (1970, 1, 1)
        // Until 2133, so that 2000 has a leap day and 2100 has none.
        let wrong = (0..<59_500 as Range<Int64>).first { days in
            let date = CivilDate(days: days)
            guard (date.year, date.month, date.day, date.weekday) == (year, month, day, (days + 4) % 7) else {
                return true
            }
            let isLeap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)
            let length: Int64 = month == 2 ? (isLeap ? 29 : 28) : [4, 6, 9, 11].contains(month) ? 30 : 31
            (year, month, day) =
                day < length ? (year, month, day + 1) : month < 12 ? (year, month + 1, 1) : (year + 1, 1, 1)
            return false
        }
        #expect(wrong == nil)
    }

    @Test("The first minute of 1970 is a due time, and no time before it is")
    func firstMinute() throws {
        let (midnight, noon) = (try CronSchedule("0 0 * * *"), try CronSchedule("0 12 * * *"))
        let times = [midnight, noon].map { $0.times(at: 60_000) { _ in 0 } }
        #expect(times == [DueTimes(last: 0, next: 86_400_000), nil])
    }

    @Test("The day L is the last of the month, also in a leap year", arguments: [("L", 760, 789), ("15,L", 775, 789)])
    func lastDay(days: String, last: Int64, next: Int64) throws {
        let day: Int64 = 86_400_000
        // Day 780 is 20 February 1972.
        let times = try CronSchedule("0 0 \(days) * *").times(at: 780 * day) { _ in 0 }
        #expect(times == DueTimes(last: last * day, next: next * day))
        #expect(throws: RedlockError.self) { try CronSchedule("0 \(days) * * *") }
    }

    @Test("L is only a day of the month", arguments: ["L 3 * * *", "0 3 * L *"])
    func last(expression: String) {
        #expect(throws: RedlockError.self) { try Schedule.cron(expression, timeZone: "UTC") }
    }
}
