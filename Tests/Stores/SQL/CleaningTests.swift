import RedlockTestSupport
import Testing

@testable import RedlockSQL

@Suite("When a client deletes old rows", .throttled(.computation))
struct CleaningTests {
    @Test("The first acquire triggers a clean-up near its key, and the next clean-up comes a second later")
    func few() throws {
        var cleaning = Cleaning()
        #expect(cleaning.begin(isIdle: true, at: 0) == nil)
        cleaning.recordWrite([0xab, 0xcd])
        #expect(cleaning.begin(isIdle: false, at: 0) == nil, "commands come first")
        let place = cleaning.begin(isIdle: true, at: 0)
        #expect(["", "ab", "abcd"].contains(place))
        cleaning.end(at: "ff")
        cleaning.recordWrite([1])
        #expect(cleaning.begin(isIdle: true, at: Cleaning.interval - 1) == nil)
        #expect(cleaning.begin(isIdle: true, at: Cleaning.interval) == "ff")
        #expect(cleaning.begin(isIdle: true, at: 5 * Cleaning.interval) == nil, "an idle client sends nothing")
    }

    @Test("A failed clean-up is followed by a pause, and then by at most two clean-ups in a row")
    func retryDelay() {
        var cleaning = Cleaning()
        cleaning.recordWrite([1])
        let place = cleaning.begin(isIdle: true, at: 0)
        cleaning.fail(at: 0)
        for _ in 0..<10_000 { cleaning.recordWrite([2]) }
        #expect(cleaning.begin(isIdle: true, at: Cleaning.retryDelay - 1) == nil)
        #expect((0..<3).map { _ in cleaning.begin(isIdle: false, at: Cleaning.retryDelay) } == [place, place, nil])
    }

    @Test("A client that is never idle scans two rows for clean-up per key that it writes")
    func many() {
        var cleaning = Cleaning()
        var rows = 0
        for _ in 0..<10_000 {
            cleaning.recordWrite([1])
            if cleaning.begin(isIdle: false, at: 0) != nil { rows += Cleaning.pageRows }
        }
        #expect(rows == 20_000)
    }
}
