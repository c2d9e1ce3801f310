public import Redlock
internal import RedlockCore

extension Redlock {
    /// Asks the leader to step down, so that the next candidate leads. For a rolling update, or before a machine is stopped.
    ///
    /// A leader, in `lead` or `redlock run --forever`, ends its work while its lock is renewed,
    /// and releases it. The function returns when that holder is gone. Unlike ``breakLock(_:ownerID:ifHolder:)``, it never lets two work
    /// at the same time. If no other candidate waits, the old leader leads again after its pause. It needs a Redis or Valkey node.
    ///
    /// - Parameters:
    ///   - resource: What the leader does, as the name of a lock.
    ///   - wait: How long the leader may take to end its work. Default 30 s.
    /// - Throws: `RedlockError` with the code `heldByAnother` if the holder is still there after that time; only a leader steps
    ///   down. With `unavailable` if too few nodes answer, or with `invalidArgument`; or `CancellationError`.
    public func handOver(_ resource: some ResourceConvertible, waitingUpTo wait: Duration = .seconds(30))
        async throws
    {
        let resource = resource.lockResource
        let key = try configuration.key(of: resource)
        let deadline = deadline(after: wait)
        guard hasRedisNode else {
            throw RedlockError(.invalidArgument, "a hand-over needs a Redis or Valkey node", resource: resource)
        }
        var leader: StoredValue?
        while true {
            let report = LockReport(await readKeys(at: [key])[0].map { try? $0.get() }, lists: lists)
            leader = leader ?? (report.state == .held ? report.value : nil)
            guard report.state == .unclear || report.state == .held && report.value == leader else { return }
            try Task.checkCancellation()
            guard !hasPassed(deadline) else {
                throw report.state == .unclear
                    ? RedlockError(.unavailable, "too few nodes answered", resource: resource)
                    : RedlockError(.heldByAnother, "the holder has not stepped down", resource: resource)
            }
            // The request is repeated, because the leader may not have received it.
            if let ownerID = leader?.owner?.ownerID {
                _ = await send([Command(.requestHandOver, key: key, ownerID: ownerID)])
            }
            try? await Task.sleep(for: Self.handOverInterval)
        }
    }

    private static let handOverInterval = Duration.milliseconds(100)
}
