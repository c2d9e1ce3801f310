package import RedlockCore
package import RedlockIO
internal import RedlockPlatform
package import RedlockRedis

/// Examines all nodes at the same time, each on a thread of its own.
package final class Examination: Sendable {
    private typealias Outcome = Result<ServerReport, ProbeFailure>

    /// The time beyond the deadline that late threads get.
    private static let slackMilliseconds: Int64 = 100

    private let addresses: [NodeAddress]
    /// See ``Quorum/init(nodes:lists:)``.
    package let lists: [NodeSet]
    private let key: [UInt8]
    private let keySpaces: [KeySpace]
    private let timeout: Nanoseconds
    private let makeTransport: TransportMaker

    /// - Parameters:
    ///   - tls: The TLS files for all nodes.
    ///   - key: A key that no client uses, for the trials of the permissions.
    ///   - makeTransport: Makes the links to nodes, as a client does.
    ///   - timeout: How long each node may take for all of its answers. All nodes are asked at the same time.
    package init(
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

    /// The system refuses this process a thread or a descriptor, so the nodes cannot be examined.
    package struct OutOfResources: Error, CustomStringConvertible {
        package let description: String
    }

    /// Examines each node, and returns the reports in the order of the nodes.
    package func run(_ expected: Expectations) async throws(OutOfResources) -> [NodeReport] {
        let outcomes: Result<[Outcome], ThreadError> = await withCheckedContinuation { continuation in
            do throws(ThreadError) {
                try startThread { [self] in continuation.resume(returning: runBlocking(expected.policy)) }
            } catch {
                continuation.resume(returning: .failure(error))
            }
        }
        let found: [Outcome]
        do throws(ThreadError) {
            found = try outcomes.get()
        } catch {
            throw OutOfResources(description: error.description)
        }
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
            // The members of a set of Sentinels or a cluster agree on their primary.
            if address.store != .etcd, report.topology == nil {
                report.primaries = Probe.primaries(of: address, by: makeTransport, until: deadline)
            }
            return .success(report)
        } catch {
            return .failure(error)
        }
    }

    private func runBlocking(_ policy: Policy) -> Result<[Outcome], ThreadError> {
        let answers = Monitor([Int: Outcome]())
        let deadline = BootClock.nanoseconds + timeout.count
        for index in addresses.indices {
            do throws(ThreadError) {
                try startThread { [self, address = addresses[index]] in
                    let outcome = ask(address, policy: policy, until: deadline)
                    answers.update { $0[index] = outcome }
                }
            } catch {
                return .failure(error)
            }
        }
        let limit = timeout.count + Self.slackMilliseconds * 1_000_000
        _ = answers.wait(atMost: limit) { $0.count == addresses.count ? () : nil }
        return .success(
            answers.update { answers in addresses.indices.map { answers[$0] ?? .failure(.lookUpTimedOut) } })
    }
}

extension NodeAddress {
    /// The host of the node, by its name. All names of this machine count as one.
    fileprivate var host: String {
        guard case .tcp(let host, _) = endpoint, host != "localhost", host != "::1", !host.hasPrefix("127.") else {
            return NodeReport.thisMachine
        }
        return host
    }
}
