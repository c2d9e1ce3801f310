public import Redlock
internal import RedlockCore
internal import RedlockIO
internal import RedlockPlatform
internal import RedlockRedis

extension Redlock {
    /// Declares the nodes new, so that they grant locks without a quarantine, as `redlock init` does. On a SQL server,
    /// also creates or migrates the table. Clients that are waiting go on.
    ///
    /// Call this where the servers are created, as in a test's set-up or a first deployment. **Do not call it at each
    /// start of a service:** a Redis that has restarted without its data looks new until a running client notices the
    /// loss. On nodes that are already initialized, and on nodes in memory, the call does nothing.
    ///
    /// - Throws: `RedlockError` with the code `unavailable` if a node does not answer, has been used, or is known to
    ///   have lost data. Each step on a node may take 10 s, and cancellation does not interrupt it.
    public func initializeNodes() async throws(RedlockError) {
        let addresses = try await addressesWithCredentials()
        let keySpaces = Partition.all(configuration.partitions).map {
            KeySpace(prefix: configuration.keyPrefixBytes, partition: $0)
        }
        let problems: [String] = await withCheckedContinuation { caller in
            do {
                try startThread("redlock-init") {
                    caller.resume(returning: Initialization(addresses, keySpaces: keySpaces).problems)
                }
            } catch {
                caller.resume(returning: ["\(error)"])
            }
        }
        guard problems.isEmpty else {
            throw RedlockError(.unavailable, "could not initialize the nodes: \(problems.joined(separator: "; "))")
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
