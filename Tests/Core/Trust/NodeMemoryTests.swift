import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite("What a client concludes from a node's record", .throttled(.computation))
struct NodeMemoryTests {
    private let policy = Policy(nodes: 1)
    private let start = Instant(nanoseconds: 0) + .seconds(1_000)

    /// Shows the client a server whose clock reads 1,000 s. Returns the record that the client wants to store.
    @discardableResult
    private func show(
        _ server: String, record: String?, to memory: inout NodeMemory, lastContact: Instant = .distantPast
    ) -> NodeRecord? {
        let facts = NodeFacts(name: server, incarnation: server, clock: .seconds(1_000), record: record)
        return memory.observe(
            facts, isHandshake: true, askedAt: start, lastContact: lastContact, at: Context(now: start, policy: policy))
    }

    private func record(of server: String, age: Nanoseconds) -> String {
        NodeRecord(incarnation: server, id: 1, cause: .firstUse, noticedAt: .seconds(1_000) - age).description
    }

    @Test("A restore marker is recognised even if the client has just detected the data loss itself")
    func markAfterLoss() {
        var memory = NodeMemory()
        show("a", record: record(of: "a", age: .seconds(100)), to: &memory)
        let causes = [nil, "restored"].map { show("a", record: $0, to: &memory)?.cause }
        #expect(causes == [.lostData, .restored])
    }

    @Test("A restart does not shorten the quarantine of a restore")
    func restartAfterMark() {
        var memory = NodeMemory()
        show("a", record: "restored", to: &memory)
        #expect(show("b", record: nil, to: &memory)?.cause == .restored)
        show("c", record: record(of: "c", age: .zero), to: &memory)
        #expect(memory.quarantine(for: .request, policy: policy).until == start + .seconds(36))
    }

    @Test(
        "A new client that finds a restarted server continues the quarantine of a restore, until it is over",
        arguments: [(35 as Int64, NodeRecord.Cause.restored), (36, .lostData)])
    func restartSeenByNewClient(age: Int64, cause: NodeRecord.Cause) {
        var memory = NodeMemory()
        let earlier = NodeRecord(incarnation: "a", id: 1, cause: .restored, noticedAt: .seconds(1_000 - age))
        #expect(show("b", record: earlier.description, to: &memory)?.cause == cause)
    }

    @Test("An address that moves to a recently started server gets a whole quarantine")
    func moveToNewServer() {
        var memory = NodeMemory()
        show("a", record: record(of: "a", age: .seconds(100)), to: &memory)
        show("b", record: record(of: "b", age: .seconds(2)), to: &memory, lastContact: start - .seconds(1))
        #expect(memory.quarantine(for: .job, policy: policy).until == start + .seconds(36))
    }

    @Test(
        "A new connection begins the quarantine again if the record was not stored, unless this user may not store it",
        arguments: [false, true])
    func lostRefusal(isDenied: Bool) throws {
        var memory = NodeMemory()
        show("a", record: nil, to: &memory)
        memory.proposedID = 7
        memory.isRecordDenied = isDenied
        let later = start + .seconds(1)
        _ = memory.observe(
            try #require(memory.seen), isHandshake: true, askedAt: later, lastContact: start,
            at: Context(now: later, policy: policy))
        #expect(memory.loss.noticedAt == (isDenied ? start : later))
    }
}
