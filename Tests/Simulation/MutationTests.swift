import RedlockHost
import RedlockSimulation
import RedlockTestSupport
import Testing

@Suite("Mutations of the core's lines")
struct MutationTests {
    private static let root = "/" + #filePath.split(separator: "/").dropLast(3).joined(separator: "/")

    private func changes(in body: String) -> [String] {
        changes(Mutation.all(in: "func f() {\n\(body)\n}", file: "F.swift"))
    }

    private func changes(_ mutations: [Mutation]) -> [String] {
        mutations.map { mutation in
            String(mutation.name.drop { $0 != "⟦" }.dropFirst().prefix { $0 != "⟧" })
        }
    }

    @Test("operators, conditions, constants and statements are changed")
    func kinds() {
        #expect(changes(in: "    return min(a, b) <= c") == ["<= → <", "min → max"])
        #expect(changes(in: "    let x = a + 1") == ["+ → -", "1 → 1 + 1"])
        #expect(changes(in: "    guard let a, f(a, b) else { return false }") == ["false → !false", "f(a, b) → true"])
        #expect(changes(in: "    if a { b() }") == ["a → true", "a → false"])
        #expect(changes(in: "    a.b(c)\n    d = e") == ["a.b(c) → nothing", "d = e → nothing"])
    }

    @Test(
        "text, preconditions, values and parts of statements are left alone",
        arguments: [
            "    // a < b", "    let a = \"b < c\"", "    precondition(\n        a < b)",
            "    a.b(c)", "    let a =\n        b(c)\n    return a", "    let a: Set<Int> = b.min()",
        ])
    func leftAlone(body: String) {
        #expect(changes(in: body) == [])
    }

    @Test(
        "a value that is read is exchanged for another of its type",
        arguments: [
            ("use(sentAt)", ["sentAt → moment.now"]),
            ("use(at: keys.wonAt)", ["keys.wonAt → keys.until", "keys.wonAt → moment.now", "keys.wonAt → wonAt"]),
            ("use(round.ttl)", ["round.ttl → ttl"]), ("use(a[b].ttl.count)", ["a[b].ttl → ttl"]),
            ("let now = moment.now\n            use(now)", ["moment.now → sentAt"]),
            ("keys.wonAt = x", []), ("let (until, a) = x", []), ("use(&sentAt, until: x)", []), ("a?.wonAt.b()", []),
        ])
    func wrongValues(line: String, expected: [String]) {
        let text = """
            struct Moment {
                var now: Instant
            }
            struct Keys {
                var until: Instant
                var wonAt: Instant
                var ttl = Nanoseconds.zero
                func f(since sentAt: Instant, at moment: Moment) {
                    \(line)
                }
            }
            """
        #expect(changes(Mutation.wrongValues(in: [("F.swift", text)])) == expected)
    }

    @Test("an error of the compiler is laid on the wrong value that it points to")
    func blame() {
        let line: Substring = "a = swapped(7, b.c, swapped(6, d, e)) + swapped(8, f, g)"
        #expect([17, 31, 34, 0].map { Mutation.swaps(at: $0, of: line) } == [[7], [6], [7, 6], [7, 6, 8]])
    }

    @Test("mutations of one line nest in the rewritten text")
    func nesting() {
        let text = "func f() {\n    if a < 2 { b() }\n    c = true\n}"
        let mutations = Mutation.all(in: text, file: "F.swift").enumerated().map { (number: $0, mutation: $1) }
        #expect(
            Mutation.rewrite(text, with: mutations) == """
                func f() {
                    if forced(3, to: false, forced(2, to: true, a ⊕ raised(1, 2))) { b() }
                    if !isMutated(5) { c = flipped(4, true) }
                }
                """)
    }

    @Test("a sample keeps its members if other lines go")
    func sample() {
        let all = Mutation.all(in: (0..<50).map { "let a\($0) = b < c" }.joined(separator: "\n"), file: "F.swift")
        let sample = Mutation.sample(10, of: all, seed: 0)
        #expect(sample.count == 10 && sample != Mutation.sample(10, of: all, seed: 1))
        let kept = Mutation.sample(10, of: Array(all[..<25]), seed: 0)
        #expect(sample.filter { $0.line <= 25 }.allSatisfy(kept.contains))
    }

    @Test(
        "a group test finds each member that fails alone", arguments: [[], [0], [999], [31, 32, 33], Array(0..<1_000)])
    func groups(failing: [Int]) {
        var runs = 0
        let found = GroupTest.failing(of: Array(0..<1_000)[...]) { group in
            runs += 1
            return group.contains(where: Set(failing).contains)
        }
        #expect(found == failing)
        #expect(runs <= 50 + failing.count)
    }

    @Test("a group test blames no member for a failure of two together")
    func together() {
        #expect(GroupTest.failing(of: Array(0..<100)[...]) { $0.contains(3) && $0.contains(20) } == [])
    }

    @Test(
        "each mutation that is argued to be equivalent exists, and has a reason",
        .slow("it finds all mutations of the core"))
    func equivalents() throws {
        let text = try #require(Folder.text(of: "\(Self.root)/\(Equivalents.path)"))
        let reasons = Equivalents(text).reasons
        let names = text.split(separator: "\n").filter { $0.contains("⟦") }.map { String($0) }
        #expect(Set(names) == Set(reasons.keys))
        let core = "\(Self.root)/Sources/RedlockCore/"
        let texts = try ChildProcess.run(["find", core, "-name", "*.swift"]).lines.sorted().map {
            (file: String($0.dropFirst(core.count)), text: Folder.text(of: $0) ?? "")
        }
        let mutations = texts.flatMap { Mutation.all(in: $0.text, file: $0.file) } + Mutation.wrongValues(in: texts)
        #expect(Set(names).subtracting(mutations.map(\.name)) == [])
    }
}
