import RedlockTestSupport
import Testing

@testable import Redlock

@Suite(.throttled(.computation))
struct TimeZoneRuleTests {
    @Test(
        "A malformed rule is refused, instead of giving a wrong offset",
        arguments: ["A-1", "CET-1:-", "CET-1CEST", "CET-1CEST,M3.5,M10.5.0", "CET-1CEST,J3.5.0,M10.5.0"])
    func malformed(text: String) {
        #expect(TimeZoneRule(text[...]) == nil)
    }

    @Test("A zone without daylight saving time has one offset")
    func fixed() {
        #expect(TimeZoneRule("JST-9")?.offset(at: 0) == 32_400)
    }

    @Test("The first day of each month converts back to its date", arguments: 1...12 as ClosedRange<Int64>)
    func firstDays(month: Int64) {
        let date = CivilDate(days: CivilDate.firstDay(ofMonth: month, year: 2028))
        #expect([date.year, date.month, date.day] == [2028, month, 1])
    }
}
