import RedlockCore
import RedlockPlatform
import RedlockTestSupport
import Testing

@testable import RedlockIO

/// Node 0 gets its password from a closure, and node 1 from its URL.
@Suite(.timeLimit(.minutes(2)), .throttled(.tasks))
struct CredentialRefresherTests {
    private struct Unavailable: Error {}

    private final class Base: Transport {
        var calls: [String] = []
        var handler: ((ConnectionEvent) -> Void)?

        func connect(_ node: Int, id: ConnectionID, _ handler: @escaping (ConnectionEvent) -> Void) {
            calls.append("connect \(node)")
            self.handler = handler
        }
        func use(_ credentials: Secret, at node: Int) { calls.append("use \(credentials.password ?? "")") }
        func handleTimer() { calls.append("timer") }
        func close() { calls.append("close") }
        func select(_ node: Int, id: ConnectionID) {}
        func disconnect(_ node: Int, id: ConnectionID, discardUnsent: Bool) {}
        func listen(_ node: Int, _ handler: @escaping (ConnectionEvent) -> Void) {}
        func stopListening(_ node: Int) {}
        func send(_ command: Command, to nodes: NodeSet) {}
        func subscribe(_ isWanted: Bool, to key: [UInt8], topic: Channel.Topic, at node: Int) {}
        func flush() {}
    }

    private let base = Base()
    private let id = ConnectionID(number: 1)
    /// The closure's result; nil makes it throw.
    private let password = Locked<String?>("first")

    private func withRefresher(_ body: (CredentialRefresher, EventLoop) async throws -> Void) async throws {
        let source = CredentialRefresher.Source.closure { [password] in
            guard let password = password.withLock({ $0 }) else { throw Unavailable() }
            return Secret(user: nil, password: password)
        }
        try await EventLoop.withLoop { loop in
            let refresher = CredentialRefresher(base, sources: [source, nil], loop: loop)
            try await body(refresher, loop)
            try await loop.evaluate { refresher.close() }
        }
    }

    private func waitForCall(_ call: String, on loop: EventLoop) async throws {
        try await eventually(call) { try await loop.evaluate { base.calls.contains(call) } }
    }

    @Test("The wrapped transport gets its timer and its end, and connects at once to a node without a source")
    func forwarding() async throws {
        try await withRefresher { refresher, loop in
            try await loop.evaluate {
                refresher.connect(1, id: id) { _ in }
                refresher.listen(1) { _ in }
                refresher.handleTimer()
                #expect(refresher.deadline == nil)
            }
        }
        #expect(base.calls == ["connect 1", "timer", "close"])
    }

    @Test("A dial that was given up is not opened when its credentials arrive")
    func abandonedDial() async throws {
        try await withRefresher { refresher, loop in
            try await loop.evaluate {
                refresher.connect(0, id: id) { _ in }
                refresher.disconnect(0, id: id, discardUnsent: true)
            }
            try await waitForCall("use first", on: loop)
        }
        #expect(base.calls == ["use first", "close"])
    }

    @Test("A subscription, or a rejected second connection, fetches new credentials", arguments: [false, true])
    func refresh(isRejected: Bool) async throws {
        try await withRefresher { refresher, loop in
            try await loop.evaluate { refresher.connect(0, id: id) { _ in } }
            try await waitForCall("connect 0", on: loop)
            password.withLock { $0 = "second" }
            try await loop.evaluate {
                base.handler?(.connected(.server(ServerInfo())))
                refresher.select(0, id: id)
                guard isRejected else { return refresher.listen(0) { _ in } }
                refresher.connect(0, id: ConnectionID(number: 2)) { _ in }
                base.handler?(.closed(reason: "WRONGPASS", kind: .denied))
            }
            try await waitForCall("use second", on: loop)
        }
        #expect(base.calls.filter { $0.hasPrefix("use") } == ["use first", "use second"])
    }

    @Test("A failure is reported again after a success, and a denial of fresh credentials is final")
    func failures() async throws {
        try await withRefresher { refresher, loop in
            var reports = 0
            var outage: Outage?
            try await loop.evaluate {
                refresher.onFailure = { _, _ in reports += 1 }
                refresher.select(0, id: id)
                refresher.disconnect(0, id: id, discardUnsent: true)
            }
            for round in 1...2 {
                for next in ["password \(round)", nil] {
                    password.withLock { $0 = next }
                    try await loop.evaluate { refresher.listen(0) { _ in } }
                    if let next { try await waitForCall("use \(next)", on: loop) }
                }
                try await eventually("it is reported") { try await loop.evaluate { reports == round } }
            }
            try await loop.evaluate {
                refresher.connect(0, id: id) { if case .closed(_, let kind) = $0 { outage = kind } }
                base.handler?(.closed(reason: "WRONGPASS", kind: .denied))
                #expect(outage == .denied)
            }
        }
    }
}
