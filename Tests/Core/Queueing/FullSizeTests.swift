import Foundation
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// The limits of docs/support.md, through an outage. A stack that grows with the number of requests crashes these
/// tests.
@Suite(.throttled(.computation))
struct FullSizeTests {
    private static let leasesThatSurviveRestart = 40_000

    /// CI tries each limit at its full size. A fiftieth is quick, and still overflows the stack if that grows.
    private func size(_ limit: Int) -> Int { hasSlowTests ? limit : limit / 50 }

    @Test(
        "Every request behind a writer is answered if the only node fails",
        arguments: [Mode.shared, .exclusive, .permit(0, of: UInt16(Limits.permits))])
    func queueBehindWriter(mode: Mode) async {
        await onSmallStack {
            play(nodes: 1) { script in
                let writer = script.hold()
                let count = size(Limits.readers)
                for _ in 1...count { script.acquire(wait: .seconds(2), mode: mode) }
                script.disconnect(0)
                script.release(writer)
                script.advance(by: .seconds(20))
                #expect(script.refusals(because: .unavailable) == count)
            }
        }
    }

    @Test("Readers that wait through an outage of the greatest number of nodes are all granted")
    func readersThroughOutage() async {
        await onSmallStack {
            play(nodes: Limits.nodes) { script in
                let writer = script.hold()
                let count = size(Limits.readers) / Limits.nodes
                for _ in 1...count { script.acquire(wait: .seconds(60), mode: .shared) }
                for node in 0..<Limits.nodes { script.disconnect(node) }
                script.release(writer)
                script.advance(by: .seconds(1))
                script.grantEverything(for: .seconds(1))
                #expect(script.grants == count + 1)
            }
        }
    }

    @Test("The waiters for more names than one process subscribes to are all answered if the node fails")
    func watchedNames() async {
        await onSmallStack {
            play(nodes: 1) { script in
                let count = size(Limits.watchedResources) + 1
                for number in 1...count {
                    script.acquire("\(number)", wait: .milliseconds(100))
                    while !script.unanswered(0).isEmpty { script.refuseAll() }
                }
                #expect(script.engine.sessions.localQueues.counts.listening == min(count, Limits.watchedResources))
                let queued = script.sent(0).count { $0.isAcquire && $0.entry?.milliseconds ?? 0 > 0 }
                #expect(
                    queued == min(count, Limits.watchedResources),
                    "the waiter beyond the limit takes no place in a queue")
                script.disconnect(0)
                script.advance(by: .seconds(20))
                #expect(script.refusals(because: .unavailable) == count)
            }
        }
    }

    @Test("Leases survive a restart without data, and are all reported lost in a long outage")
    func leases() async {
        await onSmallStack {
            play(nodes: 1) { script in
                let count = size(Self.leasesThatSurviveRestart)
                for number in 1...count {
                    script.acquire("\(number)", ttl: Settings.defaultTTL, autoRenew: true)
                    script.serve(0)
                }
                script.disconnect(0)
                script.expireKeys(on: 0)
                script[server: 0] = Script.Server(name: "restarted", replicas: .init(following: 0))
                script.run(for: .seconds(1))
                #expect(script.keys(0).count == count && script.losses.isEmpty)
                script.disconnect(0)
                script.advance(by: Settings.defaultTTL)
                #expect(script.losses.count == count)
            }
        }
    }
}

extension Script {
    fileprivate var grants: Int { told.count { if case .granted = $0 { true } else { false } } }

    fileprivate func refusals(because reason: Refusal.Reason) -> Int {
        told.count { if case .refused(_, let refusal) = $0 { refusal.reason == reason } else { false } }
    }

    /// Lets the nodes reconnect and grant every acquire. The script's own nodes support only one holder for a resource.
    fileprivate func grantEverything(for duration: Nanoseconds) {
        let end = now + duration
        while now < end {
            for node in 0..<nodeCount where !isUp(node) && connection(node) != nil { connected(node) }
            while (0..<nodeCount).contains(where: { !unanswered($0).isEmpty }) { refuseAll { _ in .granted } }
            advance(to: min(nextDeadline, end))
        }
    }
}

/// Runs `body` with a stack of 256 kB, which is half of what macOS gives to a new thread.
private func onSmallStack(_ body: @escaping @Sendable () -> Void) async {
    await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
        let thread = Thread {
            body()
            continuation.resume()
        }
        thread.stackSize = 256 * 1_024
        thread.start()
    }
}
