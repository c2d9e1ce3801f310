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
        tracker.observe(serverInfo, isHandshake: true, askedAt: start, lastContact: lastContact, at: context(at: start))
        return tracker.proposeMarker(policy: policy) { .random(in: 0 ... .max) }
    }

    private func context(at now: Instant) -> Context {
        var context = Context(now: now, policy: policy)
        context.generator = SystemRandomNumberGenerator()
        return context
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

    @Test(
        "A server looks new without a marker, and for one quarantine after its first marker",
        arguments: [
            (nil, true), ("a 1 first-use 965000", true), ("a 1 first-use 964000", false), ("a 1 empty 965000", true),
            ("a 1 empty 0", false),
            ("a 1 lost-data 999000", false), ("b 1 first-use 999000", false), ("restored", false),
        ] as [(String?, Bool)])
    func looksNew(marker: String?, isNew: Bool) {
        #expect(ServerInfo(incarnation: "a", clock: .seconds(1_000), marker: marker).looksNew(policy) == isNew)
    }

    @Test("An address that moves to a recently started server gets a whole quarantine")
    func moveToNewServer() {
        var tracker = DataLossTracker()
        show("a", marker: marker(of: "a", age: .seconds(100)), to: &tracker)
        show("b", marker: marker(of: "b", age: .seconds(2)), to: &tracker, lastContact: start - .seconds(1))
        #expect(tracker.loss.noticedAt == start)
    }

    @Test(
        "A new connection begins the quarantine again if the marker was not stored, unless this user may not store it",
        arguments: [false, true])
    func lostRefusal(isDenied: Bool) throws {
        var tracker = DataLossTracker()
        show("a", marker: nil, to: &tracker)
        tracker.isMarkerDenied = isDenied
        let later = start + .seconds(1)
        tracker.observe(
            try #require(tracker.seen), isHandshake: true, askedAt: later, lastContact: start,
            at: context(at: later))
        #expect(tracker.loss.noticedAt == (isDenied ? start : later))
    }
}
