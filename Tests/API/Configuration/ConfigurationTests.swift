import RedlockAdmin
import RedlockCore
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@testable import Redlock

@Suite(.throttled(.tasks))
struct ConfigurationTests {
    struct Case: Sendable, CustomTestStringConvertible {
        var testDescription: String
        var change: @Sendable (inout Redlock.Configuration) -> Void

        init(_ words: String, _ change: @escaping @Sendable (inout Redlock.Configuration) -> Void) {
            testDescription = words
            self.change = change
        }
    }

    /// A value outside its range, and the text that the error must contain.
    @Test(
        "A value outside its range is refused",
        arguments: [
            Case("nodeTimeout is \(Duration.zero)") { $0.nodeTimeout = .zero },
            Case("nodeTimeout") { $0.nodeTimeout = .microseconds(999) },
            Case("nodeTimeout") { $0.nodeTimeout = .milliseconds(60_001) },
            Case("connectTimeout") { $0.connectTimeout = .zero },
            Case("connectTimeout") { $0.connectTimeout = .milliseconds(60_001) },
            Case("retryDelay") { $0.retryDelay = .zero },
            Case("retryDelay") { $0.retryDelay = .milliseconds(60_001) },
            Case("retryJitter") { $0.retryJitter = .nanoseconds(-1) },
            Case("retryJitter") { $0.retryJitter = .milliseconds(60_001) },
            Case("driftFactor is -0.001; it must be from 0 to 0.5") { $0.driftFactor = -0.001 },
            Case("driftFactor") { $0.driftFactor = 0.501 },
            Case("driftFactor") { $0.driftFactor = .nan },
            Case("driftFactor") { $0.driftFactor = .infinity },
            Case("quarantine") { $0.quarantine = .fixed(.milliseconds(999)) },
            Case("quarantine") { $0.quarantine = .fixed(.seconds(90_001)) },
            Case("lossMargin") { $0.lossMargin = .nanoseconds(-1) },
            Case("lossMargin") { $0.lossMargin = .seconds(86_401) },
            Case("maximumHold") { $0.maximumHold = .milliseconds(9) },
            Case("maximumHold") { $0.maximumHold = .zero },
            Case("keyPrefix has 1024 bytes") { $0.keyPrefix = String(repeating: "x", count: 1_024) },
        ])
    func invalidValues(value: Case) throws {
        var configuration = Redlock.Configuration()
        value.change(&configuration)
        let error = try #require(throws: RedlockError.self) {
            try Redlock(nodes: absentNodes(1), configuration: configuration)
        }
        #expect(error.code == .invalidArgument)
        #expect(error.message.contains(value.testDescription))
    }

    @Test(
        "Values at the ends of their ranges are accepted",
        arguments: [
            Case("the defaults") { _ in },
            Case("the least") {
                $0.nodeTimeout = .milliseconds(1)
                $0.connectTimeout = .milliseconds(1)
                $0.retryDelay = .milliseconds(1)
                $0.retryJitter = .zero
                $0.driftFactor = 0
                $0.quarantine = .fixed(.seconds(1))
                $0.lossMargin = .zero
                $0.maximumHold = .milliseconds(10)
            },
            Case("the most") {
                $0.nodeTimeout = .seconds(60)
                $0.connectTimeout = .seconds(60)
                $0.retryDelay = .seconds(60)
                $0.retryJitter = .seconds(60)
                $0.driftFactor = 0.5
                $0.quarantine = .fixed(.seconds(90_000))
                $0.lossMargin = .seconds(86_400)
                $0.maximumHold = .seconds(Int64.max)
                $0.keyPrefix = String(repeating: "x", count: 1_023)
            },
            Case("one attempt") { $0.maximumAttempts = 1 },
            Case("no maximum hold") { $0.maximumHold = nil },
        ])
    func extremeValues(value: Case) async throws {
        var configuration = Redlock.Configuration()
        value.change(&configuration)
        await (try Redlock(nodes: absentNodes(1), configuration: configuration)).shutdown()
    }

    @Test("The engine gets the configured values")
    func configuredValues() throws {
        var configuration = Redlock.Configuration()
        configuration.nodeTimeout = .milliseconds(250)
        configuration.connectTimeout = .milliseconds(1_500)
        configuration.retryDelay = .microseconds(1_500)
        configuration.retryJitter = .nanoseconds(7)
        configuration.driftFactor = 0.02
        configuration.lossMargin = .milliseconds(33)
        let settings = configuration.settings
        #expect(settings.nodeTimeout == .milliseconds(250))
        #expect(settings.connectTimeout == .milliseconds(1_500))
        #expect(settings.retryDelay == .microseconds(1_500))
        #expect(settings.retryJitter == Nanoseconds(7))
        #expect(settings.driftPartsPerMillion == 20_000)
        #expect(settings.lossMargin == .milliseconds(33))
    }

    @Test("The defaults are those that are documented")
    func defaults() throws {
        let settings = Redlock.Configuration().settings
        #expect(settings.nodeTimeout == .milliseconds(500))
        #expect(
            settings.connectTimeout == .seconds(2))
        #expect(settings.driftPartsPerMillion == 10_000)
        #expect(settings.lossMargin == nil)
    }

    @Test("The drift factor is rounded up to whole millionths")
    func roundedDrift() throws {
        var configuration = Redlock.Configuration()
        configuration.driftFactor = 0.000_000_1
        #expect(configuration.settings.driftPartsPerMillion == 1)
    }

    @Test("A key consists of the prefix and the name")
    func key() throws {
        var configuration = Redlock.Configuration()
        #expect(try configuration.key(of: "invoice") == [UInt8]("invoice".utf8))
        configuration.keyPrefix = "é:"
        #expect(try configuration.key(of: Resource(bytes: [0xff, 0])) == [UInt8]("é:".utf8) + [0xff, 0])
        configuration.keyPrefixBytes = [0xfe, 0x3a]
        #expect(try configuration.key(of: Resource(bytes: [0xff, 0])) == [0xfe, 0x3a, 0xff, 0])
        #expect(configuration.keyPrefix == "\u{fffd}:")
    }

    @Test(
        "Durations are converted to nanoseconds without overflow",
        arguments: [
            (Duration.zero, Nanoseconds.zero),
            (.nanoseconds(1), Nanoseconds(1)),
            (.milliseconds(-1_500), .milliseconds(-1_500)),
            (Duration(secondsComponent: 1, attosecondsComponent: 999_999_999), .seconds(1)),
            (.seconds(Int64.max), .forever),
            (.seconds(Int64.min), .zero - .forever),
        ])
    func nanoseconds(duration: Duration, nanoseconds: Nanoseconds) {
        #expect(Nanoseconds(duration) == nanoseconds)
    }

    @Test("Nanoseconds convert to durations")
    func durations() {
        #expect(Duration(Nanoseconds.milliseconds(1_500)) == .milliseconds(1_500))
    }

    @Test("the TTL of every lock is 30 s, or that of the configuration", arguments: [nil, Duration.seconds(45)])
    func defaultTTL(ttl: Duration?) async throws {
        let nodes = InMemoryNodes(1, clock: ManualClock())
        var configuration = Redlock.Configuration()
        if let ttl { configuration.ttl = ttl }
        try await Redlock.withClient(nodes: nodes, configuration: configuration) { redlock in
            var times: [Duration?] = []
            func note(_ lease: Lease) { times.append(nodes.keys(of: lease.resource)[0]?.remaining) }
            try await redlock.withLock("a", waitingUpTo: .zero) { note($0) }
            try await redlock.withLockIfAvailable("b") { note($0) }
            try await redlock.withLock("c", .permit(of: 2), waitingUpTo: .zero) { note($0) }
            try await redlock.once("d", run: "1", waitingUpTo: .zero) { note($0.lease) }
            await #expect(throws: CancellationError.self) {
                try await redlock.lead("e") { term in
                    note(term.lease)
                    throw CancellationError()
                }
            }
            for lease in [
                try await redlock.acquire("f", waitingUpTo: .zero), try #require(await redlock.tryAcquire("g")),
            ] {
                note(lease)
                await lease.release()
            }
            #expect(times == Array(repeating: ttl ?? .seconds(30), count: 7))
        }
    }
}
