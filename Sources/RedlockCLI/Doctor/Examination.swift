import RedlockCore
import RedlockIO
import RedlockPlatform
import RedlockRedis

#if PostgreSQL || MySQL
import RedlockSQL
#endif

/// Collects the report on each node for `redlock doctor`. All nodes are queried in parallel, each on its own thread.
final class Examination: Sendable {
    private typealias Outcome = Result<ServerReport, ProbeFailure>

    /// The extra time to wait after the deadline for threads that have not finished.
    private static let slackMilliseconds: Int64 = 100

    private let addresses: [NodeAddress]
    /// The old and the new node list while nodes are being replaced; see ``Quorum/init(nodes:lists:)``.
    let lists: [NodeSet]
    private let key: [UInt8]
    private let keySpaces: [KeySpace]
    private let timeout: Nanoseconds
    private let makeTransport: TransportMaker

    /// Parses the nodes' URLs. No node is contacted until ``run(_:)``.
    ///
    /// - Parameters:
    ///   - tls: The TLS files for all nodes.
    ///   - key: A key that no client uses, on which the permissions are tested.
    ///   - makeTransport: Creates the same transport that a client would use.
    ///   - timeout: The total time that each node has to answer all commands. The nodes are queried in parallel.
    init(
        _ urls: [String], replacing old: [String]?, tls: TLSSettings = TLSSettings(), key: [UInt8],
        keySpaces: [KeySpace] = [KeySpace()],
        timeout: Nanoseconds, makeTransport: @escaping TransportMaker
    ) throws(NodeAddress.ParseError) {
        let nodes = try NodeLists(urls, replacing: old, tls: tls)
        addresses = nodes.addresses
        lists = nodes.lists
        self.key = key
        self.keySpaces = keySpaces
        self.timeout = timeout
        self.makeTransport = makeTransport
    }

    /// The nodes cannot be examined, because this process cannot create a thread or a file descriptor.
    struct OutOfResources: Error, CustomStringConvertible {
        let description: String
    }

    /// Examines each node, and returns the reports in the order of the nodes.
    func run(_ expected: Expectations) async throws(OutOfResources) -> [NodeReport] {
        let outcomes: Result<[Outcome], ThreadError> = await withCheckedContinuation { continuation in
            do throws(ThreadError) {
                try startThread { [self] in
                    let result = Result { () throws(ThreadError) -> [Outcome] in try runBlocking(expected.policy) }
                    continuation.resume(returning: result)
                }
            } catch {
                continuation.resume(returning: .failure(error))
            }
        }
        let found = try outcomes.mapError { OutOfResources(description: $0.description) }.get()
        for case .failure(.connection(.noDescriptor(let text))) in found {
            throw OutOfResources(description: text)
        }
        return zip(addresses, found).map { address, outcome in
            var report = NodeReport(node: address.description, host: address.host, outcome: outcome)
            report.ignoredOptions = address.ignoredOptions
            return report
        }
    }

    private func ask(_ address: NodeAddress, policy: Policy, until deadline: Int64) -> Outcome {
        do throws(ProbeFailure) {
            var report =
                address.store == .redis
                ? try Probe.ask(node: address, key: key, keySpaces: keySpaces, policy: policy, until: deadline)
                : ServerReport(try Probe.ask(address, by: makeTransport, until: deadline), policy: policy)
            #if PostgreSQL || MySQL
            report.remarks += SQLTable.remarks(at: address).filter { !report.remarks.contains($0) }
            #endif
            // Check whether the node's host names lead to several primaries. Skip the check for etcd, Sentinels and
            // clusters, because their members agree on one primary.
            if address.store != .etcd, report.topology == nil {
                report.primaries = Probe.primaries(of: address, by: makeTransport, until: deadline)
            }
            return .success(report)
        } catch {
            return .failure(error)
        }
    }

    private func runBlocking(_ policy: Policy) throws(ThreadError) -> [Outcome] {
        let answers = Monitor([Int: Outcome]())
        let deadline = BootClock.nanoseconds + timeout.count
        for index in addresses.indices {
            try startThread { [self, address = addresses[index]] in
                let outcome = ask(address, policy: policy, until: deadline)
                answers.update { $0[index] = outcome }
            }
        }
        let limit = timeout.count + Self.slackMilliseconds * 1_000_000
        _ = answers.wait(atMost: limit) { $0.count == addresses.count ? () : nil }
        return answers.update { answers in addresses.indices.map { answers[$0] ?? .failure(.lookUpTimedOut) } }
    }
}

extension NodeAddress {
    /// The node's host name. Loopback addresses and Unix sockets all map to ``NodeReport/thisMachine``.
    fileprivate var host: String {
        guard case .tcp(let host, _) = endpoint, host != "localhost", host != "::1", !host.hasPrefix("127.") else {
            return NodeReport.thisMachine
        }
        return host
    }
}
