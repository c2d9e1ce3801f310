import RedlockAdmin
import RedlockCore
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@testable import Redlock

@Suite(.throttled(.tasks))
struct ErrorTests {
    @Test("A description has the resource, the message and the nodes that failed")
    func description() {
        let error = RedlockError(
            .heldByAnother, "others hold it", resource: "invoice:42",
            votes: [
                NodeVote(.granted, node: "a:1", name: { _ in "" }),
                NodeVote(.failed(.errorReply("OOM no")), node: "b:2", name: { _ in "" }),
            ])
        #expect(
            error.description
                == "lock 'invoice:42': others hold it (b:2: OOM no)")
        #expect(RedlockError(.shutDown, "it is over").description == "it is over")
    }

    @Test("A description names its lock even if the message mentions another lock")
    func otherLock() {
        let error = RedlockError(.attemptsExhausted, "lock 'inner' is held", resource: "job")
        #expect(error.description == "lock 'job': lock 'inner' is held")
    }

    @Test("Each internal vote maps to a public NodeVote kind and detail")
    func voteKinds() {
        let table: [(Vote, NodeVote.Kind, String?)] = [
            (.pending, .pending, nil), (.granted, .granted, nil), (.heldByAnother, .heldByAnother, nil),
            (.missing, .missing, nil), (.failed(.timedOut), .timedOut, nil),
            (.failed(.stalled), .timedOut, "timed out, and has not answered since"),
            (.failed(.unreachable("refused")), .unreachable, "refused"),
            (.failed(.connectionLost("reset")), .unreachable, "reset"),
            (.failed(.errorReply("OOM")), .errorReply, "OOM"),
            (
                .failed(NodeError(.replica, "READONLY You can't write").failure), .errorReply,
                "the server is a replica; only the primary accepts writes (READONLY You can't write)"
            ),
            (.failed(.sameServer(as: 2)), .sameServer, "the same server as n:2"),
            (.failed(.protocolViolation("a null")), .errorReply, "unexpected reply: a null"),
            (.failed(.overloaded), .overloaded, nil),
        ]
        for (vote, kind, detail) in table {
            let shown = NodeVote(vote, node: "h:1", name: { "n:\($0)" })
            #expect(shown.node == "h:1")
            #expect(shown.kind == kind)
            #expect(shown.detail == detail)
        }
    }

    @Test("The length of a pause is rounded down")
    func roundedPause() {
        for (pause, words) in [(3_199, "3.1 s"), (1_000, "1.0 s"), (999, "999 ms"), (50, "50 ms")] as [(Int64, String)]
        {
            var refusal = ExtensionRefusal(reason: .expired, votes: [])
            refusal.pause = .milliseconds(pause) + Nanoseconds(999_999)
            #expect(
                refusal.message.hasSuffix(" \(words)"))
        }
    }

    /// Every mistake in a list of nodes, each with a password in its URL.
    @Test(
        "An error about nodes never shows a password",
        arguments: [
            ["redis://me:hunter2@host:x"], ["redis://me:hunter2@"], ["http://me:hunter2@host"],
            ["me:hunter2@redis://host"], ["rediss://me:hunter2@host?host=y"], ["redis://hunter2@host"],
            ["redis://me:hunter2@h", "redis://you:hunter2@h/1"], ["unix://me:hunter2@s"],
            [String](repeating: "redis://me:hunter2@host", count: 16),
        ])
    func passwords(nodes: [String]) throws {
        let error = try #require(throws: RedlockError.self) { try Redlock(nodes: nodes) }
        #expect(error.code == .invalidArgument)
        #expect(!error.description.contains("hunter2"))
        #expect(!String(reflecting: error).contains("hunter2"))
        var dumped = ""
        dump(error, to: &dumped)
        #expect(!dumped.contains("hunter2"))
    }

    @Test("An error never shows a password")
    func hiddenPassword() async throws {
        let redlock = try Redlock(nodes: ["unix://me:hunter2@/nonexistent/a"])
        let error = await #expect(throws: RedlockError.self) {
            _ = try await redlock.acquire("resource", ttl: .seconds(1), waitingUpTo: .zero, autoRenew: false)
        }
        let caught = try #require(error)
        #expect(!String(reflecting: caught).contains("hunter2"))
        #expect(caught.description.contains("/nonexistent/a"))
        await redlock.shutdown()
    }

    @Test("an error can be caught by its code, and a negative wait is no wait")
    func catching() async throws {
        let nodes = InMemoryNodes(1, clock: ManualClock())
        nodes.holdAsAnotherClient("taken", for: .seconds(60))
        try await Redlock.withClient(nodes: nodes) { redlock in
            do {
                try await redlock.withLock("taken", waitingUpTo: .seconds(-5)) { _ in }
                Issue.record("the body ran")
            } catch RedlockError.unavailable {
                Issue.record("another code matched")
            } catch RedlockError.heldByAnother {}
        }
    }
}
