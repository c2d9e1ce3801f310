import RedlockCore
import RedlockIO
import RedlockTestSupport
import RedlockTesting
import Testing

@testable import Redlock

@Suite("Settings reach the engine and the transports", .throttled(.tasks))
struct AppliedSettingsTests {
    @Test("The engine gets the quarantine, the clock watch and the fallback delay")
    func engine() {
        var configuration = Redlock.Configuration(quarantine: .fixed(.seconds(90)))
        configuration.watchesClocks = false
        configuration.fallbackDelay = .seconds(7)
        let settings = configuration.settings
        #expect(settings.quarantines && settings.quarantineLength == .init(.seconds(90)))
        #expect(!settings.watchesClocks && settings.fallbackDelay == .seconds(7))
        #expect(!Redlock.Configuration(quarantine: .off).settings.quarantines)
    }

    @Test("The transports get all TLS files")
    func tls() {
        let settings = Redlock.Configuration.TLS(authorities: "a", certificate: "c", key: "k").settings
        #expect([settings.authorities, settings.certificate, settings.key] == ["a", "c", "k"])
    }

    @Test(
        "A setting that cannot work, or that would publish a password, is refused",
        arguments: [
            ConfigurationTests.Case("ttl") { $0.ttl = .zero },
            .init("fallbackDelay") { $0.fallbackDelay = .zero },
            .init("partitions") { $0.partitions = 0 },
            .init("keyPrefix is a node URL") { $0.keyPrefix = "redis://:secret@host" },
            .init("label is a node URL") { $0.holder = .process(adding: "redis://:secret@host") },
        ])
    func refused(setting: ConfigurationTests.Case) {
        var configuration = Redlock.Configuration()
        setting.change(&configuration)
        let error = #expect(throws: RedlockError.self) {
            try Redlock(nodes: InMemoryNodes(1), configuration: configuration)
        }
        #expect(error?.message.contains(setting.testDescription) == true)
    }

    @Test(
        "A reserved key or a URL is no name for a lock",
        arguments: ["redlock:partitions", "redis://:p@h", " redis://h", "'redis://h"])
    func names(name: String) {
        #expect(throws: RedlockError.self) { try Redlock.Configuration().key(of: Resource(name)) }
    }

    @Test("A hash tag in the key prefix is allowed without partitions, and a name may contain slashes")
    func allowed() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(1), configuration: .init(keyPrefix: "{app}:"))
        try await redlock.withLock("redis/a//b", waitingUpTo: .seconds(60)) { _ in }
    }

    @Test(
        "A kind of lock that is out of range is refused",
        arguments: [LockKind.permit(of: 257), .exclusive(holdingAtLeast: .seconds(-1))])
    func kinds(kind: LockKind<Lease>) async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(1))
        let error = await #expect(throws: RedlockError.self) { try await redlock.tryAcquire("r", kind) }
        #expect(error?.code == .invalidArgument)
    }
}
