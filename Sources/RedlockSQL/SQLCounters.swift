package import RedlockCore
package import RedlockIO

/// Deletes old fencing counters of a SQL node. It blocks.
package enum SQLCounters {
    package struct Report: Hashable, Sendable {
        /// The table's low-water mark; in a dry run, the low-water mark that it would get.
        package var lowWaterMark: Int64
        package var counters: Int64 = 0
        package var deleted: Int64 = 0
    }

    /// Raises the low-water mark to the cutoff, and deletes the counters up to it. Each page is a transaction, because a row that is being
    /// deleted cannot be taken. A row that another transaction has locked stays.
    ///
    /// - Parameters:
    ///   - cutoff: In microseconds since 1970.
    ///   - age: The least distance between the cutoff and the server's own clock.
    ///   - prefix: Only counters of locks whose keys have this prefix.
    ///   - isDry: Whether nothing is changed, and the counters are only counted.
    ///   - progress: Called after each page.
    package static func forget(
        upTo cutoff: Int64, age: Nanoseconds, at address: NodeAddress, prefix: [UInt8], isDry: Bool,
        progress: (Report) -> Void
    ) throws(SQLTable.Failure) {
        // A write to a replica would break its replication.
        try SQLTable.checkPrimary(at: address)
        let table = try SQLTable.open(address)
        let versionRow = try table.run("SELECT (\(table.clock)), number FROM \(table.name) WHERE resource = ''")
        guard let now = versionRow[0], let lowWaterMark = versionRow[1] else {
            throw SQLTable.Failure("the table's version row is missing")
        }
        guard lowWaterMark <= LowWaterMark.highest else { throw SQLTable.Failure(LowWaterMark.refusal) }
        let horizon = min(cutoff, now - age.count / 1_000)
        if !isDry {
            try table.run("UPDATE \(table.name) SET number = \(horizon) WHERE resource = '' AND number < \(horizon)")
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
