import Redlock
import RedlockAdmin
import RedlockCommandSupport
import RedlockCore
import RedlockIO

/// The client for subcommands that inspect locks but never acquire one.
struct ReadOnlyClient {
    static let options: [Option] =
        [
            Option(
                "node-timeout", value: .text("TIME"),
                help: "wait for a node (3s; 10s to connect to SQL or etcd)"),
            .missing("timeout", replacement: "use --node-timeout"),
        ]
        + NodeOptions.options

    private static let timeoutLimits: ClosedRange<Duration> = .milliseconds(10) ... .seconds(60)

    /// The time limit for searching all nodes, as a multiple of `--node-timeout`.
    private static let timeoutsPerSearch = 10

    let redlock: Redlock
    let nodes: NodeLists

    private init(_ arguments: Arguments) throws {
        let timeout = try arguments.time("node-timeout", Self.timeoutLimits) ?? .seconds(3)
        var configuration = try NodeOptions.configuration(arguments)
        configuration.nodeTimeout = timeout
        configuration.connectTimeout = timeout
        configuration.isReadOnly = true
        // Stay anonymous, so that keys copied by `carry-over` do not name this process as their holder.
        configuration.holder = .anonymous
        // This client never acquires a lock, so it needs neither clock checks nor a quarantine.
        configuration.watchesClocks = false
        configuration.quarantine = .off
        redlock = try Redlock(nodes: try NodeOptions.list(arguments), configuration: configuration)
        nodes = try NodeOptions.nodes(arguments)
    }

    /// Runs `body` with a new client, and then shuts the client down. An invalid resource name is thrown as a usage
    /// error.
    static func using(_ arguments: Arguments, _ body: (ReadOnlyClient) async throws -> Int32) async throws -> Int32 {
        do {
            let readOnlyClient = try ReadOnlyClient(arguments)
            return try await readOnlyClient.redlock.shuttingDown { try await body(readOnlyClient) }
        } catch let error as RedlockError where error.code == .invalidArgument {
            throw UsageError(error.message)
        }
    }

    var searchTime: Duration { redlock.configuration.nodeTimeout * Self.timeoutsPerSearch }

    /// Searches the nodes for resource names that begin with `prefix`.
    func search(_ prefix: [UInt8], limit: Int, within time: Duration, for selection: KeySearch.Selection = .locks)
        async throws
        -> KeySearch.Report
    {
        let search = KeySearch(
            for: selection, prefix: prefix, limit: limit, configuration: redlock.configuration,
            timeLimit: Nanoseconds(time))
        return try await search.run(on: nodes.addresses)
    }

    /// Whether a search of the nodes in `searched` finds every held lock. True if these nodes include a quorum of each
    /// node list.
    ///
    /// - Parameter lists: The node lists to consider; nil for all of them.
    func findsAll(on searched: NodeSet, of lists: [NodeSet]? = nil) -> Bool {
        Quorum(nodes: nodes.addresses.count, lists: lists ?? nodes.lists).isMet(by: searched)
    }
}
