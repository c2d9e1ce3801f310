import RedlockCore
import RedlockRedis
import Testing

@testable import RedlockDoctor

@Suite("Advice on bad fencing numbers")
struct NumberAdviceTests {
    /// What a node answers for the number of `r`, its earlier name, and the floor.
    private struct Node {
        var number = Reply.null
        var earlier = Reply.null
        var floor = Reply.null
    }

    private static let beyondClocks = Reply.text(String(Limits.fencingProposal + 1))
    private static let (bad, low) = (Node(number: .text("word")), Node(number: .text("5")))

    /// Nil stands for a node that is down.
    private func findings(_ nodes: [Node?], _ code: Finding.Code = .badNumber, lists: [NodeSet]? = nil) -> [Finding] {
        var expected = Expectations()
        (expected.resources, expected.wallClock) = ([[UInt8]("r".utf8)], 1_000)
        let reports = nodes.enumerated().map { index, node in
            var server = ServerReport()
            if let node { server.readNumbers([node.number, node.earlier, node.floor]) }
            return NodeReport(
                node: "\(index)", host: nil, outcome: node == nil ? .failure(.connection(.refused)) : .success(server))
        }
        return SetFindings.numbers(reports, expected, lists: lists ?? [NodeSet(first: nodes.count)]).filter {
            $0.code == code
        }
    }

    /// For each finding, the number that its command sets; nil if it has no command.
    private func corrections(_ nodes: [Node?], _ code: Finding.Code = .badNumber, lists: [NodeSet]? = nil) -> [Int64?] {
        findings(nodes, code, lists: lists).map { $0.change.split(separator: " ").last.flatMap { Int64($0) } }
    }

    @Test("There is no command while the number of a node is unknown")
    func unknown() {
        for node in [nil, Node(number: .error("LOADING")), Node(floor: .error("NOPERM"))] {
            #expect(corrections([Self.bad, node, Self.low]) == [nil])
        }
    }

    @Test("There is a command only if each quorum has a node with a number of a clock")
    func quorum() {
        let (bad, high, low) = (Self.bad, Node(number: Self.beyondClocks), Self.low)
        #expect(corrections([bad]) == [nil] && corrections([bad, low]) == [5])
        #expect(corrections([bad, high, low]) == [nil, nil] && corrections([bad, high, high]) == [nil])
        #expect(corrections([bad, high, low, low, low]) == [5, 5])
    }

    @Test("Nodes of different lists do not confirm each other")
    func twoLists() {
        let (high, low, old) = (Node(number: Self.beyondClocks), Self.low, NodeSet(first: 3))
        #expect(
            corrections([high, low, low, high, low, low], lists: [old, NodeSet(first: 6).subtracting(old)]) == [5, 5])
    }

    @Test("The floor and the earlier name count, on the bad node too")
    func fallbacks() {
        let cases = [
            [Self.bad, Node(earlier: .text("9"), floor: .text("7")), Self.low],
            [Self.bad, Node(earlier: Self.beyondClocks, floor: .text("9")), Self.low],
            [Node(number: .text("word"), floor: .text("9")), Self.low, Self.low],
        ]
        for nodes in cases { #expect(corrections(nodes) == [9]) }
    }

    @Test("A floor beyond clocks is right if other nodes confirm it, and a bad floor is not set below another")
    func floors() {
        let (bad, high) = (Node(floor: .text("word")), Node(floor: Self.beyondClocks))
        #expect(
            corrections([high, high, high], .badFloor) == [] && corrections([bad, high, high], .badFloor) == [nil])
        #expect(corrections([bad, Node(), Node()], .badFloor) == [1_000])
        #expect(corrections([bad, Node(floor: .text("2000")), Node()], .badFloor) == [2_000])
    }

    @Test("Only a refusal for lack of a right asks for the right")
    func refusals() {
        let nodes = [Node(number: .error("NOPERM")), Node(number: .error("LOADING")), Self.low]
        #expect(findings(nodes, .numberDenied).map { $0.change.hasPrefix("Grant") } == [true, false])
    }
}
