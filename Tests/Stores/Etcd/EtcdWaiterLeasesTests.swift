import RedlockCore
import RedlockTestSupport
import Testing

@testable import RedlockEtcd

@Suite("The etcd leases of queue entries", .throttled(.computation))
struct EtcdWaiterLeasesTests {
    private static let entry = WaitQueue.Entry(order: WaitQueue.Order(arrival: .seconds(1)), milliseconds: 2_500)

    /// Sends a command for each of the names every 1.6 s, and returns the kinds of the requests for leases.
    private func requests(for rounds: [[(name: UInt8, answer: Answer)]], isAlive: Bool = true) -> [String] {
        var leases = EtcdWaiterLeases()
        var kinds: [String] = []
        let client = EtcdClient()
        for (round, commands) in rounds.enumerated() {
            let now = Int64(round) * 1_600_000_000
            for (name, answer) in commands {
                switch leases.request(for: Self.entry, givenAt: now, at: now) {
                case .grantForWaiters(let id, let seconds):
                    kinds.append("grant")
                    leases.endRequest(id: id, seconds: seconds, isAlive: true)
                case .keepAlive(let id, let seconds):
                    kinds.append("keep")
                    leases.endRequest(id: id, seconds: seconds, isAlive: isAlive)
                default: break
                }
                leases.record(answer, for: EtcdPlace([name], entry: Self.entry, client: client), givenAt: now)
            }
        }
        return kinds
    }

    @Test("All entries share one lease, which needs one keep-alive for each round of renewals")
    func shared() {
        let round: [(UInt8, Answer)] = (0..<100).map { ($0, .refused()) }
        #expect(requests(for: [round, round, round]) == ["grant", "keep", "keep"])
    }

    @Test("A lease is abandoned if one of its entries is neither renewed nor removed", arguments: [false, true])
    func lapsedEntry(isRemoved: Bool) {
        let other: [(UInt8, Answer)] = [(1, .refused())]
        let rounds = [
            [(0, .refused()), (0, isRemoved ? .granted : .failed(.other, "no"))] + other, other, other, other,
        ]
        #expect(requests(for: rounds) == ["grant", "keep", isRemoved ? "keep" : "grant", "keep"])
    }

    @Test("A lease that has expired is replaced")
    func expired() {
        let round: [(UInt8, Answer)] = [(0, .refused()), (1, .refused())]
        #expect(requests(for: [round, round], isAlive: false) == ["grant", "keep", "grant"])
    }
}
