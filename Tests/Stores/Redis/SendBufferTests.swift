import RedlockCore
import RedlockTestSupport
import Testing

@testable import RedlockRedis

@Suite(.throttled(.computation))
struct SendBufferTests {
    private let acquire = Command(
        .verb(.acquire(milliseconds: 10_000)), key: [UInt8]("a".utf8), ownerID: OwnerID(number: 1))
    private let release = Command(.verb(.release()), key: [UInt8]("a".utf8), ownerID: OwnerID(number: 1))

    private func bytes(_ commands: Command...) -> [UInt8] {
        var formatter = CommandFormatter()
        var bytes: [UInt8] = []
        for command in commands { bytes += formatter.format(command) }
        return bytes
    }

    /// The bytes that the send buffer hands out for each node; nil for a node without commands.
    private func taken(from sendBuffer: inout SendBuffer) -> [[UInt8]?] {
        var taken = [[UInt8]?](repeating: nil, count: 3)
        let nodes = sendBuffer.handOut { node, bytes, _ in
            #expect(taken[node] == nil, "a node is handed its bytes once")
            taken[node] = bytes
        }
        #expect(nodes.elementsEqual((0..<3).filter { taken[$0] != nil }))
        return taken
    }

    @Test("Each node gets its commands once and in order")
    func order() {
        var sendBuffer = SendBuffer()
        sendBuffer.add(acquire, for: NodeSet(first: 2))
        sendBuffer.add(release, for: NodeSet(0))
        sendBuffer.add(release, for: NodeSet())
        #expect(!sendBuffer.isEmpty)
        #expect(taken(from: &sendBuffer) == [bytes(acquire, release), bytes(acquire), nil])
        #expect(sendBuffer.isEmpty)
        #expect(taken(from: &sendBuffer) == [nil, nil, nil])
        sendBuffer.add(release, for: NodeSet(1))
        #expect(taken(from: &sendBuffer) == [nil, bytes(release), nil], "nothing that was left in its place")
    }

    @Test("Nodes share bytes until their commands differ")
    func sharedBytes() {
        var sendBuffer = SendBuffer()
        sendBuffer.add(acquire, for: NodeSet(first: 3))
        sendBuffer.add(release, for: NodeSet(2))
        sendBuffer.add(acquire, for: NodeSet(first: 3))
        sendBuffer.add(release, for: NodeSet(first: 2))
        let first = bytes(acquire, acquire, release)
        #expect(taken(from: &sendBuffer) == [first, first, bytes(acquire, release, acquire)])
    }

    @Test("A node that leaves a shared buffer still expects a reply for each of its commands")
    func expectationsAfterSplit() {
        var sendBuffer = SendBuffer()
        sendBuffer.add(acquire, for: NodeSet(first: 2))
        sendBuffer.add(release, for: NodeSet(0))
        var expected: [[Command.Operation?]] = [[], []]
        _ = sendBuffer.handOut { expected[$0] = $2.map(\.operation) }
        #expect(expected == [[acquire.operation, release.operation], [acquire.operation]])
    }

    @Test("TIME commands keep their order, and are not carried over to a new connection")
    func clock() {
        var sendBuffer = SendBuffer()
        let clock = Command(asking: .clock)
        sendBuffer.add(clock, for: NodeSet(0))
        #expect(!sendBuffer.isEmpty)
        for node in [0, 1] { sendBuffer.add(clock, for: NodeSet(node)) }
        sendBuffer.add(acquire, for: NodeSet(first: 2))
        for node in [1, 2] { sendBuffer.add(clock, for: NodeSet(node)) }
        sendBuffer.drop(2)
        #expect(taken(from: &sendBuffer) == [bytes(clock, clock, acquire), bytes(clock, acquire, clock), nil])
        #expect(sendBuffer.isEmpty)
    }

    @Test("Nodes that are asked for their clocks one by one still share their bytes")
    func sharedAfterClock() {
        var sendBuffer = SendBuffer()
        for node in 0..<3 { sendBuffer.add(Command(asking: .clock), for: NodeSet(node)) }
        sendBuffer.add(acquire, for: NodeSet(first: 3))
        var buffers: Set<UInt> = []
        _ = sendBuffer.handOut { _, bytes, _ in
            unsafe buffers.insert(bytes.withUnsafeBytes { UInt(bitPattern: $0.baseAddress) })
        }
        #expect(buffers.count == 1)
    }

    @Test("A node does not get earlier commands of other nodes")
    func laterNode() {
        var sendBuffer = SendBuffer()
        sendBuffer.add(acquire, for: NodeSet(first: 2))
        sendBuffer.add(release, for: NodeSet(first: 3))
        let both = bytes(acquire, release)
        #expect(taken(from: &sendBuffer) == [both, both, bytes(release)])
    }

    /// A connection that could not send all bytes at once keeps the rest.
    @Test("Bytes that were handed out do not change")
    func handedOut() {
        var sendBuffer = SendBuffer()
        sendBuffer.add(acquire, for: NodeSet(first: 3))
        let kept = taken(from: &sendBuffer)
        sendBuffer.add(release, for: NodeSet(first: 3))
        #expect(taken(from: &sendBuffer) == [[UInt8]?](repeating: bytes(release), count: 3))
        #expect(kept == [[UInt8]?](repeating: bytes(acquire), count: 3))
    }

    @Test("Buffers above the limit are not kept")
    func keptCapacity() {
        var sendBuffer = SendBuffer()
        for (wanted, isKept) in [(1_000, true), (Limits.keptBytes + 1, false)] {
            for _ in 0...wanted / bytes(acquire).count { sendBuffer.add(acquire, for: NodeSet(0)) }
            _ = sendBuffer.handOut { _, _, _ in }
            sendBuffer.add(acquire, for: NodeSet(0))
            _ = sendBuffer.handOut { _, bytes, _ in #expect((bytes.capacity >= 1_000) == isKept) }
        }
    }

    @Test("A new connection gets no commands of the one before")
    func newConnection() {
        var sendBuffer = SendBuffer()
        sendBuffer.add(acquire, for: NodeSet(first: 2))
        sendBuffer.drop(0)
        sendBuffer.add(release, for: NodeSet(first: 1))
        #expect(taken(from: &sendBuffer) == [bytes(release), bytes(acquire), nil])
    }
}
