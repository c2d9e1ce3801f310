#if PostgreSQL || Etcd
import RedlockCore
import RedlockIO
import RedlockPlatform
import RedlockTestSupport
import Testing

/// The messages that ``ReleaseRace`` needs from a store without wait queues.
@Suite(
    "Announced grants", .enabled(if: !Sanitizer.isActive, "servers cannot preload a sanitized clock shim"),
    .throttled(.servers))
struct AnnouncementTests {
    private static let key = [UInt8]("hot".utf8)

    private static let products: [Product] = {
        var products: [Product] = []
        #if PostgreSQL
        products.append(.postgreSQL)
        #endif
        #if Etcd
        products.append(.etcd)
        #endif
        return products
    }()

    @Test("A subscriber hears of each release, and only of the grants that are announced", arguments: products)
    func messages(product: Product) async throws {
        try await onOwnThread {
            let subject = try product.start()
            let client = try BlockingTransport { subject.makeTransport($0, .anonymous) }
            let listener = try BlockingTransport(isListener: true) { subject.makeTransport($0, .anonymous) }
            defer { withExtendedLifetime(subject) { for transport in [client, listener] { transport.end() } } }
            for transport in [client, listener] { _ = try Self.next(of: transport) }
            listener.subscribe(to: Self.key)
            #expect(try Self.pushes(of: listener) == [.subscribed])

            for (number, isAnnounced) in zip(UInt64(1)..., [false, false, true, true]) {
                let ownerID = OwnerID(number: number)
                var acquire = Command(
                    .verb(.acquire(milliseconds: 600_000, .contended)), key: Self.key, ownerID: ownerID)
                acquire.announcesGrant = isAnnounced
                #expect(try Self.answers(to: acquire, over: client) == [.granted])
                if isAnnounced { #expect(try Self.pushes(of: listener) == [.message(.taken, key: Self.key)]) }

                let release = Command(.verb(.release()), key: Self.key, ownerID: ownerID)
                #expect(try Self.answers(to: release, over: client) == [.released])
                #expect(try Self.pushes(of: listener) == [.message(.free, key: Self.key)])
            }
        }
    }

    private static func next(of transport: BlockingTransport) throws -> ConnectionEvent {
        try #require(transport.next(until: BootClock.nanoseconds + Nanoseconds.seconds(60).count))
    }

    private static func answers(to command: Command, over transport: BlockingTransport) throws -> [Answer] {
        transport.send([command])
        while true { if case .answers(let answers) = try next(of: transport), !answers.isEmpty { return answers } }
    }

    private static func pushes(of transport: BlockingTransport) throws -> [Push] {
        while true { if case .pushes(let pushes) = try next(of: transport), !pushes.isEmpty { return pushes } }
    }
}
#endif
