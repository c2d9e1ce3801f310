public import Redlock
internal import RedlockIO

extension Redlock {
    /// Prepares the nodes, and returns when they grant locks, as `redlock init` does. On a SQL server, also creates or
    /// migrates the table.
    ///
    /// If a node is new or may have lost locks, the call begins its quarantine and waits for the end, 36 s by default.
    /// The call is safe at any time, also beside other calls and clients. It succeeds if a quorum of the nodes is
    /// ready. On nodes in memory, it does nothing.
    ///
    /// - Parameter neverUsed: Whether to skip the quarantine of new nodes, as for a test's own server. **Pass true only
    ///   if no client has ever had a lock on them, and never at the start of a service:** a Redis that has restarted
    ///   without its data looks new too, and would grant locks that are still held.
    /// - Throws: `RedlockError` with the code `unavailable` if a table cannot be prepared, if no quorum is ready after
    ///   two quarantines, or if the task is cancelled during that wait. With `neverUsed`, also if any node does not
    ///   answer, or if one is in quarantine and one has been used. Each step on a node may take 10 s, and cancellation
    ///   does not interrupt it.
    public func initializeNodes(neverUsed: Bool = false) async throws(RedlockError) {
        let addresses = try await addressesWithCredentials()
        guard !addresses.isEmpty else { return }
        var initialization = Initialization(addresses, lists: lists, configuration: configuration)
        await initialization.run(neverUsed: neverUsed) { _ in }
        guard initialization.isReady else {
            let problems = initialization.problems.joined(separator: "; ")
            throw RedlockError(.unavailable, "could not initialize the nodes: \(problems)")
        }
        await probeNodes()
    }

    private func addressesWithCredentials() async throws(RedlockError) -> [NodeAddress] {
        var addresses = addresses()
        for node in addresses.indices where addresses[node].passwordFile == nil {
            do {
                addresses[node].use(try await configuration.secret(of: addresses[node]))
            } catch {
                throw RedlockError(.unavailable, "could not get the credentials of \(addresses[node]): \(error)")
            }
        }
        return addresses
    }
}
