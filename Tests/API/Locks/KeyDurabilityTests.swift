import RedlockCore
import RedlockTestSupport
import Testing

@testable import Redlock

@Suite("Whether a node keeps the key of a ticket", .throttled(.computation))
struct KeyDurabilityTests {
    private var node = KeyDurability()

    private mutating func isKept(
        _ diskSync: ServerInfo.Persistence.DiskSync = .everyWrite, at milliseconds: Int64 = 0, hasKey: Bool = true,
        _ change: (inout ServerInfo) -> Void = { _ in }
    ) -> Bool {
        var info = ServerInfo(incarnation: "a")
        info.persistence = .init(diskSync)
        change(&info)
        let now = Instant(nanoseconds: 0) + .milliseconds(milliseconds)
        return node.observe(info, hasKey: hasKey, askedAt: now, answeredAt: now) == .kept
    }

    @Test("A node needs the key and a disk, and must not evict")
    mutating func conditions() {
        let results = [
            isKept(hasKey: false), isKept(.never("")), isKept { $0.evictionPolicy = "volatile-lru" },
            isKept { $0.replicas = .init(following: 0, lagging: 1) }, isKept(),
        ]
        #expect(results == [false, false, false, false, true])
    }

    @Test("With a sync every second, the key is on disk if no sync runs at two times that are 1.2 s apart")
    mutating func everySecond() {
        let results = [
            isKept(.pending(""), at: 0), isKept(.everySecond, at: 100), isKept(.everySecond, at: 1_299),
            isKept(.pending(""), at: 1_300), isKept(.everySecond, at: 1_300),
        ]
        #expect(results == [false, false, false, false, true])
    }

    @Test("The wait begins again after a restart or a missing key", arguments: [false, true])
    mutating func again(isRestart: Bool) {
        _ = isKept(.everySecond)
        _ = isKept(.everySecond, at: 100, hasKey: isRestart) { $0.incarnation = isRestart ? "b" : "a" }
        let results = [1_200, 2_400].map { isKept(.everySecond, at: $0) }
        #expect(results == [false, true])
    }

    @Test("The server must confirm the offset at which the key was first seen")
    mutating func confirmed() {
        let results = [(50, -1), (60, 49), (70, 50)].map { written, synced in
            isKept {
                $0.persistence?.writtenOffset = Int64(written)
                $0.persistence?.syncedOffset = Int64(synced)
            }
        }
        #expect(results == [false, false, true])
    }

    @Test("A confirmation does not shorten the wait for a sync every second")
    mutating func earlyConfirmation() {
        #expect([0, 1_200].map { isKept(.everySecond, at: $0) { $0.persistence?.syncedOffset = 9 } } == [false, true])
    }

    @Test("A replica that reports no position rules the node out, so that nobody retries")
    mutating func withoutPosition() {
        var info = ServerInfo()
        info.persistence = .init(.everyWrite)
        info.persistence?.replicatedOffset = nil
        let state = node.observe(info, hasKey: true, askedAt: .distantPast, answeredAt: .distantPast)
        #expect(state == .never("the server does not say which keys its replicas have"))
    }

    @Test("Replicas must reach the offset at which the key was first seen")
    mutating func replicas() {
        let results = [(50, 40), (60, 49), (70, 50)].map { written, replicated in
            isKept {
                $0.persistence?.writtenOffset = Int64(written)
                $0.persistence?.replicatedOffset = Int64(replicated)
            }
        }
        #expect(results == [false, false, true])
    }
}
