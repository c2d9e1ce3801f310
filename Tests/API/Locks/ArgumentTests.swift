import RedlockTestSupport
import Testing

@testable import Redlock

/// Addresses of nodes that do not exist, because nothing here needs a server.
func absentNodes(_ count: Int) -> [String] {
    (0..<count).map { "unix:///nonexistent/redlock-\($0).sock" }
}

@Suite(.throttled(.tasks))
struct NodeArgumentTests {
    private func refusal(
        _ nodes: [String], _ location: SourceLocation = #_sourceLocation
    ) throws -> RedlockError {
        try #require(throws: RedlockError.self, sourceLocation: location) { try Redlock(nodes: nodes) }
    }

    @Test("An empty list of nodes is an error")
    func noNodes() throws {
        let error = try refusal([])
        #expect(error.code == .invalidArgument)
        #expect(error.message.contains("no nodes specified; at least one is required"))
    }

    @Test("One node and the maximum number of nodes are accepted", arguments: [1, 15])
    func nodeCounts(count: Int) async throws {
        let redlock = try Redlock(nodes: absentNodes(count))
        #expect(redlock.nodes.count == count)
        await redlock.shutdown()
    }

    @Test("Sixteen nodes are an error")
    func tooManyNodes() throws {
        let error = try refusal(absentNodes(16))
        #expect(error.code == .invalidArgument)
        #expect(error.message == "16 nodes specified; at most 15 are allowed")
    }

    @Test(
        "The same server twice is refused",
        arguments: [
            (["redis://h:1", "redis://h:1"], "h:1"),
            (["redis://h:1", "redis://other", "redis://H:1"], "h:1"),
            (["redis://h", "redis://h:6379"], "h:6379"),
            // Another database or user of the same server is not an independent node.
            (["redis://h:1/0", "redis://h:1/1"], "h:1"),
            (["redis://a:hunter2@h:1", "redis://b:hunter2@h:1"], "h:1"),
            (["unix:///s", "unix:///s?db=1"], "/s"),
            (["redis://[::1]:1", "redis://[::1]:1"], "[::1]:1"),
        ])
    func repeatedNode(nodes: [String], name: String) throws {
        let error = try refusal(nodes)
        #expect(error.code == .invalidArgument)
        #expect(error.message == "the node \(name) is listed twice; a quorum needs independent nodes")
    }

    @Test("Old and new node lists form a joint quorum, and a node in both lists counts once")
    func twoLists() async throws {
        let nodes = absentNodes(4)
        let redlock = try Redlock(
            nodes: Redlock.NodeList([nodes[3], nodes[1], nodes[0]], replacing: Array(nodes[0...2])))
        #expect(redlock.nodes == nodes.map { String($0.dropFirst("unix://".count)) })
        #expect(redlock.quorum == 2, "the first two nodes are more than half of each list")
        await redlock.shutdown()
    }

    @Test("A bar among the URLs is an invalid URL, and does not separate two lists")
    func bar() throws {
        #expect(try refusal(["redis://a", "|", "redis://b"]).code == .invalidArgument)
    }

    @Test("withClient passes both lists and the configuration on, and shuts down at its end")
    func scope() async throws {
        let nodes = absentNodes(2)
        var configuration = Redlock.Configuration()
        configuration.keyPrefix = "p:"
        let redlock = try await Redlock.withClient(
            nodes: Redlock.NodeList([nodes[1]], replacing: [nodes[0]]), configuration: configuration
        ) { $0 }
        #expect(redlock.quorum == 2 && redlock.configuration.keyPrefix == "p:")
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.withLock("r", waitingUpTo: .zero) { _ in }
        }
        #expect(error?.code == .shutDown)
    }

    @Test(
        "Invalid old and new node lists are refused with a specific message",
        arguments: [
            (["redis://a"], [], "the new list of nodes is empty; each list needs at least one node"),
            ([], ["redis://a"], "the old list of nodes is empty; each list needs at least one node"),
            ([], [], "no nodes specified; at least one is required"),
            (
                ["redis://a"], ["redis://b", "redis://b"],
                "the node b:6379 is listed twice; a quorum needs independent nodes"
            ),
            (
                ["redis://a/1"], ["redis://a/2"],
                "the node a:6379 is in both lists with different URLs; use the same URL in both"
            ),
            (
                absentNodes(8), (0..<8).map { "redis://new\($0)" },
                "the old and new lists have more than 15 nodes in total; replace fewer at a time"
            ),
        ] as [([String], [String], String)])
    func twoListsWithMistakes(old: [String], new: [String], message: String) throws {
        let error = try #require(throws: RedlockError.self) {
            try Redlock(nodes: Redlock.NodeList(new, replacing: old))
        }
        #expect(error.code == .invalidArgument)
        #expect(error.message == message)
    }

    @Test(
        "A node that is not a Redis URL is refused", arguments: ["http://h", "h:6379", "", "rediss://h/x", "redis://"])
    func invalidURL(node: String) throws {
        let error = try refusal([absentNodes(1)[0], node])
        #expect(error.code == .invalidArgument)
        #expect(error.message.hasPrefix("node 2: "))
    }

    @Test("Nodes are named by their endpoints, without credentials")
    func nodeNames() async throws {
        let redlock = try Redlock(nodes: ["unix://me:hunter2@/nonexistent/a?db=3", "unix:///nonexistent/b"])
        #expect(redlock.nodes == ["/nonexistent/a", "/nonexistent/b"])
        await redlock.shutdown()
    }
}

@Suite(.throttled(.tasks))
struct LockArgumentTests {
    private func refusal(
        _ resource: Resource = "resource", ttl: Duration = .seconds(1), wait: Duration = .zero,
        _ location: SourceLocation = #_sourceLocation, _ change: (inout Redlock.Configuration) -> Void = { _ in }
    ) async throws -> RedlockError {
        var configuration = Redlock.Configuration()
        change(&configuration)
        let redlock = try Redlock(nodes: absentNodes(1), configuration: configuration)
        let error = await #expect(throws: RedlockError.self, sourceLocation: location) {
            _ = try await redlock.acquire(resource, ttl: ttl, waitingUpTo: wait, autoRenew: false)
        }
        let again = await #expect(throws: RedlockError.self, sourceLocation: location) {
            try await redlock.withLock(resource, ttl: ttl, waitingUpTo: wait) { _ in
                Issue.record("the body ran", sourceLocation: location)
            }
        }
        #expect(error?.code == again?.code, sourceLocation: location)
        #expect(error?.message == again?.message, sourceLocation: location)
        await redlock.shutdown()
        return try #require(error, sourceLocation: location)
    }

    /// Valid arguments get as far as the nodes, which do not exist.
    private func isInOrder(_ error: RedlockError) -> Bool { error.code == .unavailable }

    @Test(
        "A TTL outside its limits is refused",
        arguments: [Duration.zero, .milliseconds(-5), .milliseconds(9), .seconds(86_401), .seconds(Int64.max)])
    func invalidTTL(ttl: Duration) async throws {
        let error = try await refusal(ttl: ttl)
        #expect(error.code == .invalidArgument)
        #expect(error.resource == "resource")
        #expect(error.message.contains("the ttl is \(ttl)"))
        #expect(error.message.contains("from 10 ms to 24 hours"))
    }

    @Test("A TTL at its limits is accepted", arguments: [Duration.milliseconds(10), .seconds(86_400)])
    func extremeTTL(ttl: Duration) async throws {
        #expect(isInOrder(try await refusal(ttl: ttl)))
    }

    @Test("An empty resource name is an error")
    func emptyResource() async throws {
        let error = try await refusal("")
        #expect(error.code == .invalidArgument)
        #expect(error.message == "the resource name is empty; it must have 1 to 1024 bytes")
        #expect(try await refusal("") { $0.keyPrefix = "locks:" }.code == .invalidArgument)
    }

    @Test("A resource name of the maximum length is accepted")
    func longestResource() async throws {
        #expect(isInOrder(try await refusal(Resource(String(repeating: "x", count: 1_024)))))
        #expect(isInOrder(try await refusal(Resource(bytes: [0]))))
    }

    @Test("A longer resource name is an error")
    func tooLongResource() async throws {
        let error = try await refusal(Resource(String(repeating: "x", count: 1_025)))
        #expect(error.code == .invalidArgument)
        #expect(error.message.contains("is 1025 bytes"))
        #expect(error.message.contains("at most 1024"))
        // The limit counts bytes, not characters.
        #expect(try await refusal(Resource(String(repeating: "é", count: 513))).code == .invalidArgument)
    }

    @Test("The prefix counts towards the length of the key")
    func prefixLength() async throws {
        #expect(
            isInOrder(try await refusal(Resource(String(repeating: "x", count: 1_018))) { $0.keyPrefix = "locks:" }))
        let error = try await refusal(Resource(String(repeating: "x", count: 1_019))) { $0.keyPrefix = "locks:" }
        #expect(error.code == .invalidArgument)
        #expect(error.message.contains("is 1025 bytes including the key prefix"))
    }

    @Test("Nothing can be acquired after the shutdown")
    func afterShutdown() async throws {
        let redlock = try Redlock(nodes: absentNodes(3))
        await redlock.shutdown()
        await redlock.shutdown()
        let error = await #expect(throws: RedlockError.self) {
            _ = try await redlock.acquire("resource", ttl: .seconds(1), waitingUpTo: .seconds(3_600), autoRenew: false)
        }
        #expect(error?.code == .shutDown)
        #expect(error?.votes.map(\.node) == redlock.nodes)
    }

    @Test("A cancelled task acquires nothing")
    func cancelledTask() async throws {
        let redlock = try Redlock(nodes: absentNodes(3))
        let task = Task {
            _ = try await redlock.acquire("resource", ttl: .seconds(1), waitingUpTo: .seconds(3_600), autoRenew: false)
        }
        // The outcome is the same whether the cancellation comes before, during or after the attempt.
        task.cancel()
        await #expect(throws: CancellationError.self) { try await task.value }
        await redlock.shutdown()
    }

    @Test("An error names unreachable nodes and the reasons")
    func unreachableNodes() async throws {
        let redlock = try Redlock(nodes: absentNodes(3))
        let error = await #expect(throws: RedlockError.self) {
            _ = try await redlock.acquire("resource", ttl: .seconds(1), waitingUpTo: .zero, autoRenew: false)
        }
        #expect(error?.code == .unavailable)
        #expect(error?.resource == "resource")
        #expect(error?.votes.map(\.node) == absentNodes(3).map { String($0.dropFirst("unix://".count)) })
        // Two votes decide; the third node need not answer.
        #expect(error?.votes.filter { $0.kind == .unreachable }.count ?? 0 >= 2)
        await redlock.shutdown()
    }
}
