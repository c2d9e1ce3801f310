import SeededRandom
import Testing

@testable import RedlockCore

/// The memory of leases, and of requests that wait behind others. There can be very many of them.
@Suite struct SizeTests {
    /// Fixed bounds, so that nobody adds a field without thought.
    @Test("What is kept for each held lease does not grow")
    func sizes() {
        #expect(MemoryLayout<LockMachine>.stride <= 64)
        #expect(MemoryLayout<Hold>.stride <= 168)
        #expect(MemoryLayout<LockTable.Place>.stride <= 8)
        #expect(MemoryLayout<Waiting.Member>.stride <= 24)
        #expect(MemoryLayout<Contention>.stride <= 160)
    }

    @Test("A lease that all nodes have granted or extended keeps no activity")
    func rest() {
        play(nodes: 3) { script in
            let lock = script.hold()
            #expect(script.machine(of: lock).readHold(\.isAtRest) == true)
            _ = script.extend(lock)
            for node in 0..<3 {
                #expect(script.machine(of: lock).readHold(\.isAtRest) == false)
                script.reply(node, .granted)
            }
            #expect(script.machine(of: lock).readHold(\.isAtRest) == true)
        }
    }

    @Test("Requests for one resource share the bytes of its name")
    func sharedName() {
        var engine = Engine(Parameters(nodes: 1))
        var generator: any RandomNumberGenerator = SplitMix64(seed: 1)
        var directives: [Directive] = []
        for _ in 0..<3 {
            let request = AcquireRequest(key: Array("name".utf8), ttl: .seconds(1), deadline: .distantFuture)
            let lock = engine.newLock()!
            engine.handle(
                .acquire(lock, request), at: Instant(nanoseconds: 0), using: &generator, into: &directives)
        }
        let places = engine.requests.locks.indices.map { place in
            unsafe engine.requests.locks[place].request.key.withUnsafeBufferPointer { UInt(bitPattern: $0.baseAddress) }
        }
        #expect(places.count == 3)
        #expect(Set(places).count == 1)
    }

    @Test("A place whose names are used up is not used again")
    func lastName() {
        var table = LockTable()
        table.lastGeneration = 1
        let names = (0..<5).map { _ in
            let lock = table.newLock()!
            table.giveBack(lock)
            return lock
        }
        #expect(names.map(\.place) == [0, 0, 1, 1, 2])
        #expect(Set(names).count == 5)
    }

    @Test("Two names with one short digest are two resources, and each has one contender")
    func sameDigest() {
        var seen: [Int32: String] = [:]
        var names: [String] = []
        while names.isEmpty {
            let name = "\(seen.count)"
            let digest = ResourceKey(bytes: Array(name.utf8)).shortDigest
            if let other = seen.updateValue(name, forKey: digest) { names = [other, name] }
        }
        play(nodes: 1) { script in
            let locks = names.map { script.acquire($0) }
            for name in names { script.acquire(name, wait: .seconds(60)) }
            #expect(script.unanswered(0).count == 2)
            script.serve(0)
            #expect(locks.allSatisfy(script.isGranted))
        }
    }

    @Test("A copy of a boxed value is independent")
    func valueSemantics() {
        var one = OnHeap([1, 2])
        let other = one
        one.value.append(3)
        #expect(one.value == [1, 2, 3])
        #expect(other.value == [1, 2])
    }
}
