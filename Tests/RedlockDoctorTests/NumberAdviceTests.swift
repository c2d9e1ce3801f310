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
    private func findings(_ nodes: [Node?], _ code: Finding.Code = .badNumber) -> [Finding] {
        var expected = Expectations()
        (expected.resources, expected.wallClock) = ([[UInt8]("r".utf8)], 1_000)
        let reports = nodes.enumerated().map { index, node in
            var server = ServerReport()
            if let node { server.readNumbers([node.number, node.earlier, node.floor]) }
            return NodeReport(
                node: "\(index)", host: nil, outcome: node == nil ? .failure(.connection(.refused)) : .success(server))
        }
        return SetFindings.numbers(reports, expected, spare: 1).filter { $0.code == code }
    }

    private func commands(_ nodes: [Node?], _ code: Finding.Code = .badNumber) -> [String?] {
        findings(nodes, code).map { $0.change.split(separator: "\nredis-cli ").dropFirst().first.map { String($0) } }
    }

    @Test("There is no command while the number of a node is unknown")
    func unknown() {
        for node in [nil, Node(number: .error("LOADING")), Node(floor: .error("NOPERM"))] {
            #expect(commands([Self.bad, node, Self.low]) == [nil])
        }
    }

    @Test("A value that is no number confirms a number beyond clocks on another node")
    func malformedWitness() {
        #expect(
            commands([Self.bad, Node(number: Self.beyondClocks), Self.low]) == ["SET '{r}:fencing' 4503599627370497"])
    }

    @Test("The floor and the earlier name count, on the bad node too")
    func fallbacks() {
        let cases = [
            [Self.bad, Node(earlier: .text("9"), floor: .text("7")), Self.low],
            [Self.bad, Node(earlier: Self.beyondClocks, floor: .text("9")), Self.low],
            [Node(number: .text("word"), floor: .text("9")), Self.low, Self.low],
        ]
        for nodes in cases { #expect(commands(nodes) == ["SET '{r}:fencing' 9"]) }
    }

    @Test("A number that clients can still raise is replaced only if it is unchanged")
    func conditional() {
        #expect(commands([Node(number: Self.beyondClocks), Self.low, Self.low]).first??.hasPrefix("EVAL") == true)
    }

    @Test("The advice says that the last token may be lost if more nodes are bad than may fail")
    func beyondRepair() {
        let lists = [[Self.bad, Self.low, Self.low], [Self.bad, Self.bad, Self.low]]
        #expect(lists.map { findings($0).first?.change.contains("may be lost") } == [false, true])
    }

    @Test("A floor beyond clocks is right if other nodes confirm it, and a bad floor is not set below it")
    func floors() {
        let high = Node(floor: Self.beyondClocks)
        #expect(commands([high, high, high], .badFloor) == [])
        #expect(
            commands([Node(floor: .text("word")), high, high], .badFloor) == [
                "SET 'redlock:fencing-floor' 4503599627370497"
            ])
        #expect(
            commands([Node(floor: .text("word")), Node(), Node()], .badFloor) == ["SET 'redlock:fencing-floor' 1000"])
    }

    @Test("Only a refusal for lack of a right asks for the right")
    func refusals() {
        let nodes = [Node(number: .error("NOPERM")), Node(number: .error("LOADING")), Self.low]
        #expect(findings(nodes, .numberDenied).map { $0.change.hasPrefix("Grant") } == [true, false])
    }
}
