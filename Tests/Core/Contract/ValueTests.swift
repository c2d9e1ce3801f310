import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct TokenTests {
    private func text(_ ownerID: OwnerID) -> String {
        var bytes: [UInt8] = []
        ownerID.write(to: &bytes)
        return String(decoding: bytes, as: UTF8.self)
    }

    @Test("Every digit of an owner ID is random")
    func randomDigits() {
        var generator: any RandomNumberGenerator = SplitMix64(seed: 3)
        var seen = [Set<Character>](repeating: [], count: 40)
        for _ in 0..<1_000 {
            for (index, digit) in text(OwnerID(using: &generator)).enumerated() { seen[index].insert(digit) }
        }
        for index in 0..<40 { #expect(seen[index].count == 16, "digit \(index)") }
    }

    @Test("A token's digits are the drawn random numbers")
    func drawnNumbers() {
        struct Given: RandomNumberGenerator {
            var numbers: [UInt64]
            mutating func next() -> UInt64 { numbers.removeFirst() }
        }
        var generator: any RandomNumberGenerator = Given(
            numbers: [0x0123_4567_89ab_cdef, 0xfedc_ba98_7654_3210, 0xdead_beef_0000_a001])
        #expect(text(OwnerID(using: &generator)) == "0123456789abcdeffedcba98765432100000a001")
    }

    @Test("An owner ID's digits are appended to the buffer")
    func appendedDigits() {
        var bytes: [UInt8] = [0x20]
        OwnerID(number: 0xff).write(to: &bytes)
        #expect(String(decoding: bytes, as: UTF8.self) == " 000000000000000000000000000000ff00000000")
    }
}

@Suite(.throttled(.computation))
struct NodeSetTests {
    @Test("A node set behaves like a set, in the order of the nodes")
    func nodeSet() {
        var generator = SplitMix64(seed: 4)
        var nodes = NodeSet()
        var model = Set<Int>()
        for _ in 0..<10_000 {
            let node = Int.random(in: 0..<Limits.nodes, using: &generator)
            if Bool.random(using: &generator) {
                nodes.insert(node)
                model.insert(node)
            } else {
                nodes.remove(node)
                model.remove(node)
            }
            #expect(nodes.count == model.count)
            #expect(nodes.isEmpty == model.isEmpty)
            #expect(nodes.contains(node) == model.contains(node))
            #expect(Array(nodes) == model.sorted(), "in the order of the nodes")
        }
    }

    @Test("The set of the first nodes has exactly the nodes below the count", arguments: 0...Limits.nodes)
    func firstNodes(count: Int) {
        #expect(Array(NodeSet(first: count)) == Array(0..<count))
    }

    @Test("Node sets can be united and subtracted")
    func setOperations() {
        let low = NodeSet(first: 3)
        var mixed = NodeSet(2)
        mixed.insert(14)
        #expect(Array(low.union(mixed)) == [0, 1, 2, 14])
        #expect(Array(low.subtracting(mixed)) == [0, 1])
        #expect(Array(mixed.subtracting(low)) == [14])
        #expect(low.subtracting(low) == NodeSet())
    }
}

@Suite(.throttled(.computation))
struct TimeTests {
    @Test("Microseconds, milliseconds and seconds convert to nanoseconds")
    func units() {
        #expect(Nanoseconds.microseconds(3).count == 3_000)
        #expect(Nanoseconds.milliseconds(3).count == 3_000_000)
        #expect(Nanoseconds.seconds(3).count == 3_000_000_000)
    }

    @Test(
        "Milliseconds are rounded up",
        arguments: [
            (Int64(0), Int64(0)), (1, 1), (999_999, 1), (1_000_000, 1), (1_000_001, 2), (-1, 0), (-1_000_000, -1),
            (-1_000_001, -1),
        ])
    func milliseconds(count: Int64, milliseconds: Int64) {
        #expect(Nanoseconds(count).millisecondsRoundedUp == milliseconds)
    }

    @Test("Durations can be added, subtracted, multiplied and divided")
    func arithmetic() {
        let length = Nanoseconds(7)
        #expect(length + Nanoseconds(5) == Nanoseconds(12))
        #expect(length - Nanoseconds(9) == Nanoseconds(-2))
        #expect(length * 3 == Nanoseconds(21))
        #expect(length / 2 == Nanoseconds(3))
        #expect(Nanoseconds(-1) < .zero)
    }

    @Test("Instants and durations can be combined")
    func instants() {
        let instant = Instant(nanoseconds: 100)
        #expect((instant + Nanoseconds(5)).nanoseconds == 105)
        #expect((instant + Nanoseconds(-5)).nanoseconds == 95)
        #expect((instant - Nanoseconds(5)).nanoseconds == 95)
        #expect(Instant(nanoseconds: 130) - instant == Nanoseconds(30))
        #expect(instant - Instant(nanoseconds: 130) == Nanoseconds(-30))
        #expect(instant < Instant(nanoseconds: 101))
    }

    @Test("Additions saturate at the distant future")
    func distantFuture() {
        let instant = Instant(nanoseconds: 1)
        #expect(instant + .forever == .distantFuture)
        #expect(.distantFuture + .seconds(1) == Instant.distantFuture)
        #expect(.distantFuture + .forever == Instant.distantFuture)
        #expect(Instant(nanoseconds: .max) + Nanoseconds(.max) == .distantFuture)
        #expect(.distantFuture - .seconds(1) < Instant.distantFuture)
    }

    @Test("An emptied array keeps its capacity up to a limit")
    func emptiedArray() {
        for (count, isKept) in [(1_000, true), (Limits.keptElements + 1, false)] {
            var array = [Int](repeating: 0, count: count)
            array.empty()
            #expect(array.isEmpty)
            #expect((array.capacity >= count) == isKept)
        }
    }

    @Test("Seconds are rounded up")
    func seconds() {
        #expect([0, 1, 1_000_000_000, 1_000_000_001].map { Nanoseconds($0).secondsRoundedUp } == [0, 1, 1, 2])
    }
}
