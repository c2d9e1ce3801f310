import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite("Which votes of a node count", .throttled(.computation))
final class NodeTrustTests {
    private var settings = Settings.standard
    private var trust = NodeTrust(node: 1)
    private var now = Instant(nanoseconds: 0) + .seconds(1_000)
    private var reports: [Report] = []

    private var policy: Policy { Policy(settings, nodes: 2) }
    private var quarantineReports: Int { reports.count { if case .quarantined = $0 { true } else { false } } }
    private var grantsCountFrom: Instant { trust.trustedFrom(policy) }
    private var quarantineLeft: Nanoseconds? {
        trust.quarantine(at: now, policy: policy).map { $0.until - now }
    }

    private func advance(seconds: Int64) { now = now + .seconds(seconds) }

    private func inBatch(_ body: (inout Batch) -> Void) {
        var batch = Batch(context: Context(now: now, policy: policy))
        batch.context.generator = SystemRandomNumberGenerator()
        body(&batch)
        for case .report(let report) in batch.directives { reports.append(report) }
    }

    /// Shows the client a server whose clock agrees with its own.
    private func show(
        _ server: String, marker: String?, isHandshake: Bool = false, _ adjust: (inout ServerInfo) -> Void = { _ in }
    ) {
        var serverInfo = ServerInfo(
            name: server, incarnation: server, clock: Nanoseconds(now.nanoseconds), marker: marker)
        adjust(&serverInfo)
        inBatch { _ = trust.observe(serverInfo, isHandshake: isHandshake, askedAt: now, into: &$0) }
    }

    private func marker(of server: String, _ cause: DataLossMarker.Cause = .firstUse, id: UInt64 = 1, age: Int64 = 100)
        -> String
    {
        DataLossMarker(
            incarnation: server, id: id, cause: cause, noticedAt: Nanoseconds(now.nanoseconds) - .seconds(age)
        )
        .description
    }

    private func vote(for answer: Answer = .granted, to verb: Verb = .acquire(milliseconds: 1)) -> Vote {
        let content = PendingCommand.Content(Command(.verb(verb), key: [1], ownerID: .anonymous))
        return trust.vote(for: answer, to: content, sentAt: now, at: Context(now: now, policy: policy))
    }

    @Test("An unchanged server is not quarantined, even if its data-loss marker becomes unreadable")
    func unchanged() {
        show("a", marker: marker(of: "a"), isHandshake: true)
        for isHandshake in [false, true] { show("a", marker: nil, isHandshake: isHandshake) { $0.clock = nil } }
        #expect(quarantineLeft == nil && trust.lossTracker.changeSeenAt == .distantPast)
    }

    @Test(
        "A new connection counts as a loss of data if neither an incarnation nor a marker can be compared",
        arguments: [
            (ServerInfo(incarnation: "a"), ServerInfo()), (ServerInfo(), ServerInfo(incarnation: "a")),
            (ServerInfo(clock: .zero, marker: "a 1 empty 0"), ServerInfo()), (ServerInfo(), ServerInfo(clock: .zero)),
        ])
    func incomparable(before: ServerInfo, after: ServerInfo) {
        for serverInfo in [before, after] {
            advance(seconds: 100)
            show("a", marker: nil, isHandshake: true) { $0 = serverInfo }
        }
        #expect(quarantineLeft == .seconds(36))
    }

    @Test("A marker that was stored and becomes unreadable begins no second quarantine")
    func storedMarker() throws {
        show("a", marker: nil)
        show("a", marker: marker(of: "a", id: try #require(trust.lossTracker.proposedID), age: 0))
        advance(seconds: 36)
        show("a", marker: nil) { $0.clock = nil }
        #expect(quarantineLeft == nil)
    }

    @Test(
        "The quarantine begins again while the node keeps a stale marker, unless this user may not replace it",
        arguments: [false, true])
    func staleMarker(isDenied: Bool) {
        let stale = marker(of: "earlier")
        show("a", marker: stale)
        inBatch { trust.recordWriteError("no", isDenied: isDenied, into: &$0) }
        advance(seconds: 1)
        show("a", marker: stale)
        #expect(quarantineLeft == .seconds(isDenied ? 35 : 36) && quarantineReports == 1)
    }

    @Test("A marker lengthens the quarantine only if another client wrote it, and only once", arguments: [false, true])
    func laterMarker(isOwn: Bool) throws {
        show("a", marker: nil)
        advance(seconds: 1)
        let id = try #require(trust.lossTracker.proposedID)
        let stored = marker(of: "a", id: isOwn ? id : ~id, age: 0)
        show("a", marker: stored)
        // A slow answer makes the data-loss marker look younger.
        let clock = Nanoseconds(now.nanoseconds)
        advance(seconds: 1)
        show("a", marker: stored) { $0.clock = clock }
        #expect(quarantineLeft == .seconds(isOwn ? 34 : 35))
    }

    @Test("A node that is known to be new has no quarantine")
    func declaredEmpty() {
        show("a", marker: marker(of: "a", .declaredEmpty, age: 0))
        #expect(quarantineLeft == nil)
    }

    @Test("A quarantine is reported when it begins, begins again or gets worse")
    func reported() {
        show("a", marker: marker(of: "earlier"))
        advance(seconds: 1)
        show("b", marker: nil)
        #expect(quarantineReports == 2)
        advance(seconds: 36)
        show("b", marker: marker(of: "other"))
        show("b", marker: "restored")
        #expect(quarantineReports == 4)
    }

    @Test("Only a node that refuses all writes has a quarantine without an end", arguments: [false, true])
    func writeError(isDenied: Bool) {
        show("a", marker: nil)
        inBatch { trust.recordWriteError("no", isDenied: isDenied, into: &$0) }
        #expect(grantsCountFrom == (isDenied ? now + .seconds(36) : .distantFuture))
        #expect(isDenied ? vote().isQuarantined : vote() == .failed(.errorReply("no")))
        #expect(vote(for: .refused()) == .heldByAnother && vote(to: .extend(milliseconds: 1)) == .granted)
        // The next probe decides whether the quarantine begins again.
        advance(seconds: 36)
        #expect((vote() == .granted) == isDenied)
    }

    @Test("A clock jump begins a running quarantine again")
    func jumpInQuarantine() {
        show("a", marker: "restored")
        advance(seconds: 1)
        for wall: Int64 in [0, 9] { inBatch { _ = trust.compareClock(.clock(.seconds(wall)), sentAt: now, into: &$0) } }
        #expect(grantsCountFrom == now + .seconds(36))
    }

    @Test("Neither grants nor releases count on a second address of the same server")
    func alias() {
        trust.alias = Alias(first: 0, until: .distantFuture)
        #expect(vote(for: .granted, to: .acquire(milliseconds: 1)) == .failed(.sameServer(as: 0)))
        #expect(grantsCountFrom == .distantFuture)
        #expect(vote(for: .missing, to: .release()) == .failed(.sameServer(as: 0)))
    }

    @Test(
        "Clock readings are reset only if the server has changed and the quarantine is on",
        arguments: ["a", "b"], [false, true])
    func clock(server: String, quarantines: Bool) {
        settings.quarantines = quarantines
        show("a", marker: marker(of: "a"))
        trust.clock.recordSampleSent(at: now)
        show(server, marker: nil)
        #expect((trust.clock.due == .distantPast) == (server == "b" && quarantines))
    }

    @Test("A hidden data-loss marker is reported only if the quarantine needs it", arguments: [false, true])
    func hidden(quarantines: Bool) {
        settings.quarantines = quarantines
        show("a", marker: marker(of: "a")) { $0.clockProblem = "no TIME" }
        #expect(reports.count == (quarantines ? 1 : 0))
    }

    @Test(
        "A server's identity is trusted for 2.5 s after connecting, or after a probe finds all replicas",
        arguments: [0, 2])
    func primaryCheck(replicas: Int) {
        func isCovered(after milliseconds: Int64) -> Bool {
            trust.primaryCheck.covers(now + .milliseconds(milliseconds), on: 0, policy: policy)
        }
        trust.primaryCheck.confirm(at: now)
        #expect(isCovered(after: 2_500) && !isCovered(after: 2_501))
        advance(seconds: 5)
        var serverInfo = ServerInfo()
        serverInfo.replicas = .init(following: replicas)
        trust.primaryCheck.observe(serverInfo, askedAt: now)
        #expect(isCovered(after: 2_500) && !isCovered(after: 2_501))
        #expect(
            trust.primaryCheck.due(overdueAt: .distantFuture, openDial: .distantPast, policy: policy) == now
                + .seconds(11))
        #expect(trust.hasReplicas == (replicas > 0))
    }

    @Test("A probe confirms no server that Sentinels may be replacing", arguments: [false, true])
    func sentinels(mayBeReplaced: Bool) {
        trust.primaryCheck.confirm(at: now)
        advance(seconds: 5)
        show("a", marker: marker(of: "a")) { $0.mayBeReplaced = mayBeReplaced }
        #expect(trust.isConfirmed(at: now, policy: policy) != mayBeReplaced)
    }
}
