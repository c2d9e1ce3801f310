package import RedlockCore
package import RedlockIO

/// Deletes old fencing counters from a SQL node, using blocking calls.
package enum SQLCounters {
    package struct Report: Hashable, Sendable {
        /// The table's low-water mark (the counter value for keys that have no counter). A dry run reports the value
        /// that a real run would set.
        package var lowWaterMark: Int64
        package var counters: Int64 = 0
        package var deleted: Int64 = 0
    }

    /// Deletes the fencing counters up to `cutoff`. First raises the low-water mark, which stands in for deleted
    /// counters, so that fencing tokens never decrease.
    ///
    /// Each page of rows gets its own short transaction, because clients cannot acquire those keys until the commit.
    /// Rows that another transaction has locked are skipped.
    ///
    /// - Parameters:
    ///   - cutoff: The highest counter to delete. Counters are based on the time, in microseconds since 1970.
    ///   - age: The minimum age of a deleted counter, by the server's clock. Newer counters are kept even if they are
    ///     below `cutoff`.
    ///   - prefix: The key prefix of the locks whose counters are deleted.
    ///   - isDry: Whether to only count the counters, and change nothing.
    ///   - progress: Called after each page.
    package static func forget(
        upTo cutoff: Int64, age: Nanoseconds, at address: NodeAddress, prefix: [UInt8], isDry: Bool,
        progress: (Report) -> Void
    ) throws(SQLTable.Failure) {
        // Require the primary, because a write to a replica would break its replication.
        try SQLTable.checkPrimary(at: address)
        let table = try SQLTable.open(address)
        let versionRow = try table.run("SELECT (\(table.clock)), fencing_token FROM \(table.name) WHERE resource = ''")
        guard let now = versionRow[0], let lowWaterMark = versionRow[1] else {
            throw SQLTable.Failure("the table's version row is missing")
        }
        guard lowWaterMark <= LowWaterMark.highest else { throw SQLTable.Failure(LowWaterMark.refusal) }
        let horizon = min(cutoff, now - age.count / 1_000)
        if !isDry {
            try table.run(
                "UPDATE \(table.name) SET fencing_token = \(horizon) WHERE resource = '' AND fencing_token < \(horizon)"
            )
        }
        var report = Report(lowWaterMark: max(lowWaterMark, horizon))
        var cursor: String? = ""
        while let last = cursor {
            let page = try table.forgetCounters(upTo: horizon, prefix: prefix, after: last, isDry: isDry)
            report.counters += page[0] ?? 0
            report.deleted += page[1] ?? 0
            cursor = page.row.last.flatMap { $0 }
            progress(report)
        }
    }
}
