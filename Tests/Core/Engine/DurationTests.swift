import RedlockTestSupport
import Testing

@testable import RedlockCore

/// How long callers waited and held, as observers are told: to the nanosecond of the engine's clock.
@Suite(.throttled(.computation))
struct DurationTests {
    private func waited(_ script: Script) -> [Nanoseconds] {
        script.reports.compactMap {
            switch $0 {
            case .granted(_, _, _, let waited), .refused(_, _, _, let waited): waited
            default: nil
            }
        }
    }

    private func held(_ script: Script) -> [Nanoseconds] {
        script.reports.compactMap {
            switch $0 {
            case .lost(_, _, let held), .released(_, let held): held
            default: nil
            }
        }
    }

    @Test("a wait lasts from the request to the grant, over all attempts")
    func wait() {
        play { script in
            let start = script.now
            let lock = script.acquire(wait: .seconds(60))
            for node in 0..<3 { script.refuse(node) }
            while !script.told.contains(where: { if case .granted = $0 { true } else { false } }) {
                script.advance(by: .milliseconds(1))
                for node in 0..<3 { script.serve(node) }
            }
            #expect(waited(script).count == 2)
            #expect(waited(script)[0] == .zero)
            #expect(waited(script)[1] == script.now - start)
            let ownerIDs = script.reports.compactMap {
                if case .granted(lock, _, let ownerID, _) = $0 { ownerID } else { nil }
            }
            #expect(ownerIDs == [script.engine.ownerID(of: lock)])
        }
    }

    @Test("a hold lasts from the grant to the confirmed release")
    func hold() {
        play { script in
            let lock = script.hold()
            script.advance(by: .milliseconds(1_234))
            script.release(lock)
            script.advance(by: .milliseconds(5))
            for node in 0..<3 { script.serve(node) }
            #expect(held(script).last == .milliseconds(1_239))
        }
    }

    @Test("a lost lease was held until the loss, and then until its release")
    func loss() {
        play { script in
            let lock = script.hold(ttl: .seconds(10))
            let start = script.now
            while held(script).isEmpty { script.advance(by: .milliseconds(1)) }
            #expect(held(script) == [script.now - start])
            script.advance(by: .milliseconds(100))
            let released = script.now
            script.release(lock)
            for node in 0..<3 { script.serve(node) }
            #expect(held(script).last == released - start)
        }
    }

    @Test("requests behind others of this process are told their place in line")
    func line() {
        play { script in
            let locks = (0..<4).map { _ in script.acquire(wait: .seconds(60)) }
            let entries = script.reports.compactMap { report -> [Int]? in
                if case .queued(let lock, let index) = report { [locks.firstIndex(of: lock)!, index] } else { nil }
            }
            #expect(entries == [[1, 1], [2, 2], [3, 3]])
        }
    }

    @Test("health reports voting nodes, leases and waiting requests")
    func health() {
        play(nodes: 5) { script in
            let lock = script.hold(ttl: .seconds(60))
            script.acquire(wait: .seconds(60))
            script.disconnect(4)
            let full = script.engine.health(at: script.now)
            #expect(full.voting.count == 4 && full.hasQuorum && full.spare == 1)
            #expect(full.leases == 1 && full.waiting == 1)
            script.disconnect(3)
            script.disconnect(2)
            script.release(lock)
            let poor = script.engine.health(at: script.now)
            #expect(poor.voting.count == 2 && !poor.hasQuorum && poor.spare == 0)
            #expect(poor.leases == 0)
        }
    }
}
