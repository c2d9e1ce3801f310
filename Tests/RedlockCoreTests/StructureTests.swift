import HostSystem
import Testing

@testable import RedlockCore

/// The three parts of the engine: what they may name, and what they must agree on.
@Suite struct StructureTests {
    /// The words of the code in a folder of the core, without comments.
    private func words(in part: String) -> [Substring] {
        let folder =
            "/" + #filePath.split(separator: "/").dropLast(3).joined(separator: "/") + "/Sources/RedlockCore/\(part)"
        let files: [String] = (Folder.names(in: folder) ?? [])
        return files.flatMap {
            (Folder.text(of: "\(folder)/\($0)") ?? "").split(separator: "\n")
        }
        .flatMap { (line: Substring) -> [Substring] in
            let code: [Substring] = line.split(separator: " ").prefix { !$0.hasPrefix("//") }
            let words: [Substring] = code.flatMap { $0.split { !$0.isLetter } }
            return line.first == " " ? words : ["^"] + words
        }
    }

    @Test(
        "A part names no type of another part, except the parts that it is handed",
        arguments: [("Contract", []), ("Nodes", []), ("Waiting", ["Nodes"]), ("Requests", ["Nodes", "Waiting"])]
            as [(String, Set<Substring>)])
    func names(part: String, handed: Set<Substring>) {
        let others = ["Nodes", "Waiting", "Requests"].filter { $0 != part }.flatMap(words)
        let types = others.indices.dropFirst(2).filter {
            others[$0 - 2] == "^" && ["struct", "enum"].contains(others[$0 - 1])
        }
        #expect(types.count > 10)
        #expect(Set(words(in: part)).intersection(types.map { others[$0] } + ["Engine"]) == handed)
    }

    @Test("The check notices a part that has missed a change")
    func disagreement() {
        play(nodes: 1) { script in
            func found(_ change: (inout Engine, inout Batch) -> Void) -> Invariant? {
                var engine = script.engine
                var batch = Batch(moment: Moment(now: script.now, policy: engine.policy))
                change(&engine, &batch)
                return engine.check()
            }
            let empty = script.engine
            let lock = script.hold()
            #expect(found { $0.nodes.stopListening(0, &$1) } == .news)
            let key = ResourceKey(bytes: script.engine.requests.locks[0].request.key)
            #expect(found { _ = $0.waiting.join(5, key, deadline: $1.now, hasRows: false, &$1) } == .turns)
            #expect(found { engine, _ in engine.requests.beginWork(lock) } == .changes)
            #expect(found { $0.requests.deadlines.set(0, to: $1.now) } == .deadline)
            #expect(found { engine, _ in engine.waiting = empty.waiting } == .standing)
            #expect(found { engine, _ in engine.requests = empty.requests } == .contenders)
            #expect(
                found { engine, _ in engine.requests.lostLeases.insert(0, engine.requests.locks[0].request) }
                    == .lostList)

            func found(remarking change: (inout Attempt.Remarks) -> Void) -> Invariant? {
                found { engine, batch in
                    engine.requests.locks[0].changeAttempt { change(&$0.remarks) }
                    engine.requests.applyChanges(&engine.waiting, &batch)
                }
            }
            #expect(found(remarking: { $0.line = LineState(place: LinePlace(stay: 1), mayStand: false) }) == .line)
            #expect(found(remarking: { $0.challenge = Challenge(since: script.now) }) == .challenge)

            let queued = script.acquire(wait: .seconds(60))
            #expect(found { $0.waiting.leave(0, hasEnded: false, &$1) } == .front)
            script.cancel(queued)
            script.advance(by: .seconds(10))
            #expect(found { engine, _ in engine.requests.lostLeases = LostLeases() } == .lostList)
            #expect(found { engine, _ in engine.waiting = empty.waiting } == .lostCount)

            script.acquire("other", wait: .seconds(60))
            script.refuse(0)
            let dialling = script.engine
            script.listening(0)
            #expect(found { engine, _ in engine.nodes = empty.nodes } == .demand)
            #expect(found { engine, _ in engine.nodes = dialling.nodes } == .subscriptions)
        }
    }

    @Test("The table of requests follows up changes in their order, and knows no other places")
    func lockTable() throws {
        var table = LockTable()
        #expect(table.place(of: LockID(generation: 0, place: 0)) == nil)
        for _ in 0..<2 {
            let lock = table.newLock()
            table.begin(try #require(lock), .none)
        }
        let moment = Moment(now: Instant(nanoseconds: 0), policy: Policy(Parameters(nodes: 1)))
        var places: [Int] = []
        while let (place, _) = table.nextChange(at: moment) { places.append(place) }
        #expect(places == [0, 1])
    }
}
