package import Redlock
package import RedlockCore
package import RedlockIO
internal import RedlockPlatform
internal import RedlockRedis

/// Collects the report on each node for `redlock doctor`. All nodes are queried in parallel, each on its own thread.
package struct Examination: Sendable {
    private typealias Outcome = Result<ServerReport, ProbeFailure>

    /// The extra time to wait after the deadline for threads that have not finished.
    private static let slackMilliseconds: Int64 = 100

    private let addresses: [NodeAddress]
    /// A key that no client uses, on which the permissions are tested.
    let key: [UInt8]
    let keySpaces: [KeySpace]
    let policy: Policy
    private let timeout: Nanoseconds

    /// No node is contacted until ``run()``.
    ///
    /// - Parameter timeout: The total time that each node has to answer all commands.
    package init(_ nodes: NodeLists, configuration: Redlock.Configuration, key: [UInt8], timeout: Nanoseconds) {
        addresses = nodes.addresses
        self.key = key
        keySpaces = configuration.keySpaces
        policy = Policy(configuration.settings, stores: nodes.addresses.map(\.store.capabilities))
        self.timeout = timeout
    }

    /// The nodes cannot be examined, because this process cannot create a thread or a file descriptor.
    package struct OutOfResources: Error, CustomStringConvertible {
        package let description: String
    }

    /// Examines each node, and returns the reports in the order of the nodes.
    package func run() async throws(OutOfResources) -> [NodeReport] {
        let outcomes: Result<[Outcome], ThreadError> = await withCheckedContinuation { continuation in
            do throws(ThreadError) {
                try startThread {
                    let result = Result { () throws(ThreadError) -> [Outcome] in try runBlocking() }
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

    private func runBlocking() throws(ThreadError) -> [Outcome] {
        let answers = Monitor([Int: Outcome]())
        let deadline = BootClock.nanoseconds + timeout.count
        for index in addresses.indices {
            try startThread { [address = addresses[index]] in
                let outcome = Outcome { () throws(ProbeFailure) in try address.admin.report(for: self, until: deadline)
                }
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
