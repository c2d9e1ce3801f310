import RedlockTestSupport
import Testing

@testable import RedlockIO

@Suite("When a client deletes old rows", .throttled(.computation))
struct CleaningTests {
    @Test("The first acquire triggers a clean-up near its key, and the next clean-up comes a second later")
    func few() throws {
        var cleaning = Cleaning(pageKeys: 500)
        #expect(cleaning.begin(isIdle: true, at: 0) == nil)
        cleaning.recordWrite([0xab, 0xcd])
        #expect(cleaning.begin(isIdle: false, at: 0) == nil, "commands come first")
        let place = cleaning.begin(isIdle: true, at: 0)
        #expect([[], [0xab], [0xab, 0xcd]].contains(place))
        cleaning.end(at: [0xff])
        cleaning.recordWrite([1])
        #expect(cleaning.begin(isIdle: true, at: Cleaning.interval - 1) == nil)
        #expect(cleaning.begin(isIdle: true, at: Cleaning.interval) == [0xff])
        #expect(cleaning.begin(isIdle: true, at: 5 * Cleaning.interval) == nil, "an idle client sends nothing")
    }

    @Test("A failed clean-up is followed by a pause, and then by at most two clean-ups in a row")
    func retryDelay() {
        var cleaning = Cleaning(pageKeys: 500)
        cleaning.recordWrite([1])
        let place = cleaning.begin(isIdle: true, at: 0)
        cleaning.fail(at: 0)
        for _ in 0..<10_000 { cleaning.recordWrite([2]) }
        #expect(cleaning.begin(isIdle: true, at: Cleaning.retryDelay - 1) == nil)
        for expected in [place, place, nil] {
            #expect(cleaning.begin(isIdle: false, at: Cleaning.retryDelay) == expected)
            #expect(cleaning.begin(isIdle: false, at: Cleaning.retryDelay) == nil, "one at a time")
            cleaning.end(at: place)
        }
    }

    @Test("A client that is never idle scans two rows for clean-up per key that it writes")
    func many() {
        var cleaning = Cleaning(pageKeys: 500)
        var rows = 0
        for _ in 0..<10_000 {
            cleaning.recordWrite([1])
            if cleaning.begin(isIdle: false, at: 0) != nil {
                rows += 500
                cleaning.end(at: nil)
            }
        }
        #expect(rows == 20_000)
    }
}
