import SeededRandom
import Testing

@testable import RedlockCore

/// The memory of a request that waits behind others. There can be very many of them.
@Suite struct SizeTests {
    /// A fixed bound, so that nobody adds a field without thought.
    @Test("A place of the lock table has at most 160 bytes")
    func slotSize() {
        #expect(MemoryLayout<LockTable.Place>.stride <= 160)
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

    @Test("A copy of a boxed value is independent")
    func valueSemantics() {
        var one = OnHeap([1, 2])
        let other = one
        one.value.append(3)
        #expect(one.value == [1, 2, 3])
        #expect(other.value == [1, 2])
    }
}
