import Redlock
import RedlockAdmin
import RedlockCommandSupport
import RedlockCore
import RedlockIO
import RedlockText

/// The arguments of `redlock doctor`.
struct DoctorArguments: Sendable {
    let examination: Examination
    /// The old and the new node list while nodes are being replaced; see ``Quorum/init(nodes:lists:)``.
    let lists: [NodeSet]
    let expected: Expectations
    let asJSON: Bool

    private static let timeoutLimits: ClosedRange<Duration> = .milliseconds(10) ... .seconds(60)

    static let declared: [Option] =
        [
            Option("ttl", value: .text("TIME"), help: "the TTL that has to survive a failover (30s)").orVariable(
                "REDLOCK_TTL"),
            .init("time-limit", value: .text("TIME"), help: "time limit for checking all nodes (10s; SQL, etcd 20s)"),
            .missing("timeout", replacement: "use --time-limit"),
            .init("json", help: "print the result as a JSON object"),
        ] + ClientOptions.options

    init(_ arguments: Arguments) throws {
        _ = try arguments.words(atMost: 0)
        let clients = try NodeOptions.configuration(arguments)
        // Ignore an invalid node list here and report it later, so that errors in the other options are reported first.
        let stores = try? NodeOptions.nodes(arguments).addresses.map(\.store.capabilities)
        var expected = Expectations()
        expected.ttl = Nanoseconds(clients.ttl)
        expected.policy = Policy(clients.settings, stores: stores ?? [.redis])
        expected.timeout =
            try arguments.time("time-limit", Self.timeoutLimits).map { Nanoseconds($0) } ?? .seconds(10)
            + expected.policy.slowDialAllowance
        let prefix = arguments.bytes("key-prefix")
        expected.keyPrefix = prefix?.printable
        // Run the doctor's test commands on a random key, so that they cannot affect any client's lock.
        let key = Resource(bytes: (prefix ?? []) + "redlock-doctor-\(UInt32.random(in: 0 ... .max))".utf8)
        expected.key = key.description
        self.expected = expected
        asJSON = arguments.has("json")
        let nodes = try NodeOptions.nodes(arguments)
        lists = nodes.lists
        examination = Examination(nodes, configuration: clients, key: key.bytes, timeout: expected.timeout)
    }
}
