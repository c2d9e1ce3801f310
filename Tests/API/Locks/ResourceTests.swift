import RedlockAdmin
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@testable import Redlock

@Suite(.throttled(.tasks))
struct ResourceTests {
    @Test("A name is stored as UTF-8")
    func utf8() {
        #expect(Resource("é").bytes == [0xc3, 0xa9])
        #expect(Resource("invoice:42".dropFirst(8)).bytes == [UInt8]("42".utf8))
    }

    @Test("A resource can be an interpolated literal")
    func interpolation() {
        let id = 42
        let resource: Resource = "invoice:\(id)"
        #expect(resource == Resource("invoice:42"))
        let literal: Resource = "invoice:42"
        #expect(resource == literal)
    }

    @Test("A name can contain any bytes")
    func anyBytes() {
        let bytes: [UInt8] = Array(0...255)
        #expect(Resource(bytes: bytes).bytes == bytes)
        #expect(Resource(bytes: bytes[3...5]).bytes == [3, 4, 5])
    }

    @Test("Names are compared byte by byte")
    func comparison() {
        // Equal strings in Unicode, but two different keys in Redis.
        #expect("\u{e9}" == "e\u{301}")
        #expect(Resource("\u{e9}") != Resource("e\u{301}"))
        #expect(Resource(bytes: [0x61]) == "a")
    }

    @Test(
        "A resource is described by printable text",
        arguments: [
            (Resource("invoice:42"), "invoice:42"),
            (Resource("Tür 5 €"), "Tür 5 €"),
            (Resource(bytes: [0x61, 0xff, 0x62]), "a\\xffb"),
            (Resource("a\nb"), "a\\x0ab"),
            (Resource("a\u{0}b\u{7f}\u{1b}[31m"), "a\\x00b\\x7f\\x1b[31m"),
            // C1 control characters, which a terminal also obeys. If one byte cannot be shown, every byte outside ASCII
            // is escaped.
            (Resource("\u{9b}2J"), "\\xc2\\x9b2J"),
            (Resource("é\n"), "\\xc3\\xa9\\x0a"),
            (Resource(bytes: []), ""),
        ])
    func description(resource: Resource, description: String) {
        #expect(resource.description == description)
    }

    @Test("a String, an array of them and a type of the caller name a lock")
    func names() async throws {
        let nodes = InMemoryNodes(1, clock: ManualClock())
        struct Invoice: ResourceConvertible {
            var lockResource: Resource { "invoice:42" }
        }
        let (name, names) = ("a", ["c", "b"])
        try await Redlock.withClient(nodes: nodes) { redlock in
            let state = try await redlock.withLock(name, waitingUpTo: .zero) { _ in
                try await redlock.status(of: name).state
            }
            #expect(state == .held)
            let several = try await redlock.withLock(names, waitingUpTo: .zero) { $0.resource.all }
            #expect(several == ["b", "c"])
            let own = try await redlock.withLock(Invoice(), waitingUpTo: .zero) { $0.resource }
            #expect(own == "invoice:42")
        }
    }

    @Test("InMemoryNodes and status(of:) accept a String variable as a lock name")
    func stringVariables() async throws {
        let nodes = InMemoryNodes(3, clock: ManualClock())
        let redlock = try Redlock(nodes: nodes)
        let name: String = "a"
        nodes[0].holdAsAnotherClient(name, for: .seconds(60))
        #expect(nodes.hasKey(name) && !nodes.isHeld(name))
        nodes[0].deleteKey(name)
        let token = nodes.holdAsAnotherClient(name, for: .seconds(60))
        #expect(nodes.holder(of: name) == token && nodes.waiters(for: name) == 0)
        #expect(try await redlock.status(of: name).state == .held)
        nodes.deleteKey(name)
        #expect(nodes.keys(of: name) == [nil, nil, nil])
    }
}
