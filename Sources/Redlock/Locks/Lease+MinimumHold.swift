internal import RedlockCore

extension Redlock.Lease {
    /// The longest wait for the key to reach all nodes. It covers the engine's first repair of a missing key.
    private static let spreadLimit = Nanoseconds.milliseconds(1_500)
    private static let spreadPolling = Nanoseconds.milliseconds(100)

    /// Renews the lease, which makes its keys last for the minimum hold. If that fails, the next renewal or the release
    /// stores the hold.
    ///
    /// - Throws: `CancellationError` if the task is cancelled. The end of a ``WaitScope`` only shortens the wait.
    func storeMinimumHold(of length: Nanoseconds) async throws {
        // The keys outlast a shorter hold already, and so does the quarantine of a node that loses them.
        guard length > min(ttl, Settings.defaultTTL) else { return }
        await waitUntilAllNodesHaveKey()
        try Task.checkCancellation()
        _ = try? await extend()
        try Task.checkCancellation()
    }

    /// Waits a limited time until every node that answers has the lease's key, so that the hold survives the loss of a
    /// minority's data. A node lacks the key while a new process connects to it, or if a competing attempt was first.
    private func waitUntilAllNodesHaveKey() async {
        var read = AdminRequest.read([redlock.configuration.keyPrefixBytes + resource.bytes])
        read.limitsWaitForMinority = true
        read.latestEnd = driver.clock.now() + min(Self.spreadLimit, ttl / 2)
        while let nodes = await driver.interruptibleRead(read), nodes.contains(where: lacksKey) {
            let next = driver.clock.now() + Self.spreadPolling
            guard next < read.latestEnd, isValid else { return }
            await Sleep(until: next).wait(on: driver)
        }
    }

    private func lacksKey(_ node: AdminRequest.Answers) -> Bool {
        guard case .key(let report) = node.all.first else { return false }
        return report.value?.owner?.ownerID != state.ownerID
    }

    /// Records that the work has started, so that the release keeps the minimum hold.
    package func beginWork(_ kind: LockKind<some Lease>) {
        guard kind.hasMinimumHold else { return }
        state.withLock { $0.hasMinimumHold = true }
        driver.post(.beginWork(session))
    }
}
