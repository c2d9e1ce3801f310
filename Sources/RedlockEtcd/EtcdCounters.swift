#if Etcd
internal import RedlockJSON
package import RedlockIO
package import RedlockCore

/// Deletes old fencing counters from an etcd cluster, using blocking calls.
package enum EtcdCounters {
    package struct Report: Hashable, Sendable {
        /// The cluster's low-water mark (the counter value for keys that have no counter). A dry run reports the value
        /// that a real run would set.
        package var lowWaterMark: Int64 = 0
        package var counters = 0
        package var deleted = 0
        /// The error that stopped the deletion; nil if all counters were checked.
        package var failure: String?
    }

    /// The number of counters per request. The number must not exceed etcd's limit on operations in a transaction.
    private static let page = EtcdQueue.commandsPerTransaction

    /// Deletes the fencing counters up to `cutoff`. First raises the low-water mark, which stands in for deleted
    /// counters, so that fencing tokens never decrease. A counter that is raised concurrently is kept.
    ///
    /// - Parameters:
    ///   - cutoff: The highest counter to delete. Counters are based on the time, in microseconds since 1970.
    ///   - age: The minimum age of a deleted counter, by the cluster's clock. Newer counters are kept even if they are
    ///     below `cutoff`.
    ///   - prefix: The key prefix of the locks whose counters are deleted.
    ///   - progress: Called after each page.
    package static func forget(
        upTo cutoff: Int64, age: Nanoseconds, at address: NodeAddress, prefix: [UInt8], isDry: Bool,
        progress: (Report) -> Void
    ) -> Report {
        var report = Report()
        do throws(EtcdFailure) {
            let client = try BlockingEtcdClient(with: address)
            defer { client.end() }
            guard let now = try client.open() else { throw EtcdFailure(text: "responses have no Date header") }
            let horizon = min(cutoff, now * 1_000_000 - age.count / 1_000)
            let bound = EtcdCommandPlan.text(of: horizon)
            let read = try client.ask(
                "/v3/kv/txn", request: EtcdRequest.transaction(success: [EtcdRequest.range(EtcdKeys.lowWaterMark)]))
            let text = read.value.responses.first?.pair?.value ?? EtcdCommandPlan.text(of: 0)
            guard let lowWaterMark = EtcdCommandPlan.token(of: text), lowWaterMark <= LowWaterMark.highest else {
                throw EtcdFailure(text: LowWaterMark.refusal)
            }
            if !isDry {
                let isHigher = EtcdRequest.value(of: EtcdKeys.lowWaterMark, is: .greater, value: bound)
                let raise = EtcdRequest.transaction(
                    if: [isHigher], success: [], else: [EtcdRequest.put(EtcdKeys.lowWaterMark, value: bound)])
                _ = try client.ask("/v3/kv/txn", request: raise)
            }
            report.lowWaterMark = max(lowWaterMark, horizon)
            try client.scan(prefix: EtcdKeys.counter(prefix), pageKeys: page) { pairs throws(EtcdFailure) in
                report.counters += pairs.count
                let old = pairs.filter { !bound.lexicographicallyPrecedes($0.value) }
                report.deleted += isDry ? old.count : try delete(old, client: client)
                progress(report)
                return true
            }
        } catch {
            report.failure = error.text
        }
        return report
    }

    /// Deletes the counters that have not changed since they were read. Returns the number deleted.
    private static func delete(_ pairs: [EtcdPair], client: BlockingEtcdClient) throws(EtcdFailure) -> Int {
        guard !pairs.isEmpty else { return 0 }
        let deletions = pairs.map { pair in
            EtcdRequest.nested(
                EtcdRequest.transaction(
                    if: [EtcdRequest.revision(of: pair.key, is: .equal, revision: pair.revision)],
                    success: [EtcdRequest.delete(pair.key)])
            )
        }
        let answer = try client.ask("/v3/kv/txn", request: EtcdRequest.transaction(success: deletions)).value
        return answer.responses.count(where: \.transaction.succeeded)
    }
}
#endif
