import Redlock
import RedlockTestSupport
import Testing

@testable import RedlockCLI
@testable import RedlockIntegrationSupport

@Suite("Lines about a wait", .throttled(.servers))
struct WaitNoticeTests {
    /// The seconds at which a line is printed, if an attempt fails in each second. A nil failure is another holder.
    private func printed(kind: NodeVote.Kind = .unreachable, failure: (Int) -> String?) -> [Int] {
        var notice = WaitNotice(isEndless: true)
        let start = ContinuousClock.now
        return (0...700).filter { second in
            var event = Redlock.Event(kind: .retry)
            event.code = failure(second) == nil ? .heldByAnother : .unavailable
            let left: Duration? = kind == .quarantined ? .seconds(700 - second) : nil
            event.votes =
                failure(second).map { [NodeVote(node: "a", kind: kind, detail: $0, quarantineEndsIn: left)] } ?? []
            return notice.line(after: event, at: start + .seconds(second)) != nil
        }
    }

    @Test("An outage is reported again every five minutes")
    func sameCause() {
        #expect(printed { _ in "refused" } == [1, 301, 601])
    }

    @Test("A new cause is reported 10 s after the last line at the earliest")
    func newCause() {
        #expect(printed { $0 < 3 ? "refused" : "wrong password" } == [1, 11, 311, 611])
    }

    @Test("A quarantine is reported again as soon as it has another reason, and not while its time runs down")
    func quarantine() {
        let seconds = printed(kind: .quarantined) { second in
            second < 3 ? "it is new" : "a job needs all nodes"
        }
        #expect(seconds == [1, 3, 303, 603])
    }

    @Test("The end of an outage is reported once, and a single failed attempt is not reported")
    func holder() {
        #expect(printed { $0 < 3 || $0 == 500 ? "refused" : nil } == [1, 3])
    }
}
