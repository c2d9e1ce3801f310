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
            let page = EtcdCounterPage(try client.ask("/v3/kv/txn", request: EtcdCounterPage.request(after: [])).value)
            guard let mark = page.mark else { throw EtcdFailure(text: LowWaterMark.refusal) }
            report.lowWaterMark = max(mark, horizon)
            func delete(_ counters: ArraySlice<EtcdPair>) throws(EtcdFailure) -> Int {
                guard !isDry else { return counters.count }
                let deletion = EtcdCounterPage.deletion(of: Array(counters), upTo: horizon)
                let results = try client.ask("/v3/kv/txn", request: deletion).value.responses
                return results.dropFirst().count(where: \.transaction.succeeded)
            }
            // Raise the mark even if no counter is old.
            _ = try delete([])
            try client.scan(prefix: EtcdKeys.counter(prefix), keysOnly: false) { counters throws(EtcdFailure) in
                report.counters += counters.count
                let old = EtcdCounterPage.counters(in: counters, upTo: horizon)
                for start in stride(from: 0, to: old.count, by: EtcdCounterPage.size) {
                    report.deleted += try delete(old[start...].prefix(EtcdCounterPage.size))
                    progress(report)
                }
                return true
            }
        } catch {
            report.failure = error.text
        }
        return report
    }
}
#endif
