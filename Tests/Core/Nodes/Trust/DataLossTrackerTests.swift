import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite("What a client concludes from a node's marker", .throttled(.computation))
struct DataLossTrackerTests {
    private let policy = Policy(nodes: 1)
    private let start = Instant(nanoseconds: 0) + .seconds(1_000)

    /// Shows the client a server whose clock reads 1,000 s. Returns the data-loss marker that the client wants to
    /// store.
    @discardableResult
    private func show(
        _ server: String, marker: String?, to tracker: inout DataLossTracker, lastContact: Instant = .distantPast
    ) -> DataLossMarker? {
        let serverInfo = ServerInfo(name: server, incarnation: server, clock: .seconds(1_000), marker: marker)
        return tracker.observe(
            serverInfo, isHandshake: true, askedAt: start, lastContact: lastContact,
            at: Context(now: start, policy: policy))
    }

    private func marker(of server: String, age: Nanoseconds) -> String {
        DataLossMarker(incarnation: server, id: 1, cause: .firstUse, noticedAt: .seconds(1_000) - age).description
    }

    @Test("A restore marker is recognised even if the client has just detected the data loss itself")
    func markAfterLoss() {
        var tracker = DataLossTracker()
        show("a", marker: marker(of: "a", age: .seconds(100)), to: &tracker)
        let causes = [nil, "restored"].map { show("a", marker: $0, to: &tracker)?.cause }
        #expect(causes == [.lostData, .restored])
    }

    @Test("A restart does not shorten the quarantine of a restore")
    func restartAfterMark() {
        var tracker = DataLossTracker()
        show("a", marker: "restored", to: &tracker)
        #expect(show("b", marker: nil, to: &tracker)?.cause == .restored)
        show("c", marker: marker(of: "c", age: .zero), to: &tracker)
        #expect(tracker.quarantine(for: .request, policy: policy).until == start + .seconds(36))
    }

    @Test(
        "A new client that finds a restarted server continues the quarantine of a restore, until it is over",
        arguments: [(35 as Int64, DataLossMarker.Cause.restored), (36, .lostData)])
    func restartSeenByNewClient(age: Int64, cause: DataLossMarker.Cause) {
        var tracker = DataLossTracker()
        let earlier = DataLossMarker(incarnation: "a", id: 1, cause: .restored, noticedAt: .seconds(1_000 - age))
        #expect(show("b", marker: earlier.description, to: &tracker)?.cause == cause)
    }

    @Test("An address that moves to a recently started server gets a whole quarantine")
    func moveToNewServer() {
        var tracker = DataLossTracker()
        show("a", marker: marker(of: "a", age: .seconds(100)), to: &tracker)
        show("b", marker: marker(of: "b", age: .seconds(2)), to: &tracker, lastContact: start - .seconds(1))
        #expect(tracker.quarantine(for: .job, policy: policy).until == start + .seconds(36))
    }

    @Test(
        "A new connection begins the quarantine again if the marker was not stored, unless this user may not store it",
        arguments: [false, true])
    func lostRefusal(isDenied: Bool) throws {
        var tracker = DataLossTracker()
        show("a", marker: nil, to: &tracker)
        tracker.proposedID = 7
        tracker.isMarkerDenied = isDenied
        let later = start + .seconds(1)
        _ = tracker.observe(
            try #require(tracker.seen), isHandshake: true, askedAt: later, lastContact: start,
            at: Context(now: later, policy: policy))
        #expect(tracker.loss.noticedAt == (isDenied ? start : later))
    }
}
