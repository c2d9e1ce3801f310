import RedlockCore
import RedlockJSON
import RedlockTestSupport
import Testing

@testable import RedlockSimulation

@Suite("Random schedules", .throttled(.computation))
struct FidelityTests {
    private static let seeds: Range<UInt64> = 0..<400

    private static func faults(_ profile: Profile) -> [Fault] {
        seeds.flatMap { FaultSchedule(random: $0, profile: profile).faults }
    }

    @Test("the chaos profile draws each kind of fault, each eviction policy and each handshake defect")
    func chaosDrawsAll() {
        let faults = Self.faults(.chaos)
        for kind in Fault.Kind.allCases
        where ![.breakLock, .restart, .restartWithoutData, .failover, .slowAccept].contains(kind) {
            #expect(faults.contains { $0.kind == kind }, "\(kind)")
        }
        let texts = Set(faults.map(\.text))
        for policy in Fault.EvictionPolicy.allCases { #expect(texts.contains(policy.rawValue), "\(policy)") }
        for defect in Fault.HandshakeDefect.allCases { #expect(texts.contains(defect.rawValue), "\(defect)") }
    }

    @Test("tolerated schedules evict keys only under a quarantine, and stop no machine")
    func toleratedContract() {
        let faults = Self.faults(.tolerated)
        #expect(!faults.contains { $0.kind == .freeze || $0.kind == .restore })
        #expect(faults.contains { $0.kind == .garbleInfo })
        let evicting = Self.seeds.map { FaultSchedule(random: $0, profile: .tolerated) }
            .filter { $0.faults.contains { $0.kind == .evict && $0.evictionPolicy != .noEviction } }
        #expect(!evicting.isEmpty && evicting.allSatisfy(\.options.toleratesAmnesia))
    }

    @Test("random schedules have TTLs above 60 s, with and without automatic renewal")
    func longTTLs() {
        let long = Self.seeds.map { FaultSchedule(random: $0, profile: .restarts).options }
            .filter { $0.ttl > 60 * Format.second }
        #expect(long.contains { $0.autoRenewing == 0 } && long.contains { $0.autoRenewing == 1_000 })
    }

    @Test(
        "random schedules pause and cut off several clients during a restart",
        arguments: [Fault.Kind.pauseClient, .partition])
    func absences(kind: Fault.Kind) {
        let runs = Self.seeds.map { FaultSchedule(random: $0, profile: .restarts) }.filter(\.options.hasDefaultSettings)
        let count = runs.count { run in
            run.faults.contains { absence in
                absence.kind == kind && absence.clients.count == run.options.clients - 1
                    && absence.duration > 20 * Format.second
                    && run.faults.contains { $0.kind.stopsNode && (absence.at...absence.end).contains($0.at) }
            }
        }
        #expect(count >= 10)
    }

    @Test(
        "at least half of the seeds have the default settings, with requests, jobs and restarts",
        arguments: Profile.allCases)
    func defaults(profile: Profile) {
        let runs = (100..<120).map { FaultSchedule(random: $0, profile: profile) }.filter(\.options.hasDefaultSettings)
        #expect(runs.count >= 10)
        #expect(
            runs.contains {
                (1..<$0.options.clients).contains($0.options.jobClients) && $0.faults.contains(where: \.kind.stopsNode)
            })
    }

    @Test("random schedules vary the TTL and drift of clients within safe bounds")
    func settings() {
        var drawn = 0
        for seed in Self.seeds {
            let tolerated = FaultSchedule(random: seed, profile: .tolerated).options
            drawn += tolerated.clientSettings.isEmpty ? 0 : 1
            for client in 0..<tolerated.clients {
                #expect(tolerated.ttl(of: client) <= tolerated.ttl)
                #expect(tolerated.drift(of: client) >= tolerated.driftPartsPerMillion)
            }
        }
        #expect(drawn > 30)
    }

    @Test("random schedules reach maximum holds and attempt limits, and vary the extensions")
    func limits() {
        let schedules = (0..<60).map { FaultSchedule(random: $0, profile: .tolerated) }
        func marks(_ schedule: FaultSchedule) -> Marks {
            var simulation = Simulation(schedule)
            return simulation.run().marks
        }
        #expect(schedules.contains { $0.options.maximumHolds > 0 && marks($0).contains(.lossByMaximumHold) })
        #expect(schedules.contains { $0.options.maximumAttempts > 0 && marks($0).contains(.attemptsSpent) })
        #expect(schedules.count { $0.options.otherExtensions > 0 } > 10)
    }
}

@Suite("A simulated node that is short of memory", .throttled(.computation))
struct MemoryTests {
    private static func node() -> SimulatedNode {
        var node = SimulatedNode(clock: Clock(reading: 0), resources: 2)
        var generator: any RandomNumberGenerator = Randomness(seed: 1, purpose: .engine)
        for (resource, milliseconds) in [(0, 9_000), (1, 3_000)] as [(Int, Int64)] {
            var command = Command(
                .verb(.acquire(milliseconds: milliseconds, .fenced(proposedToken: 5))),
                key: SimulatedNode.key(of: resource),
                ownerID: OwnerID(using: &generator))
            command.scriptMode = .source
            _ = node.execute(command, attempt: 0, at: 0)
        }
        return node
    }

    @Test("volatile eviction policies do not evict fencing counters", arguments: Fault.EvictionPolicy.allCases)
    func policies(policy: Fault.EvictionPolicy) {
        var node = Self.node()
        for victim in node.evictable(policy) { node.evict(victim, at: 1) }
        #expect(node.counters == (policy.evictsCounters ? [0, 0] : [5, 5]))
        #expect(node.keys.allSatisfy { ($0 == nil) == (policy != .noEviction) })
    }

    @Test("volatile-ttl evicts the key with the nearest expiry first")
    func nearestExpiry() throws {
        let node = Self.node()
        let first = try #require(node.evictable(.volatileTTL).min { node.expiry(of: $0) < node.expiry(of: $1) })
        guard case .key(1) = first else {
            Issue.record("evicted \(first)")
            return
        }
    }
}
