internal import PrintableText
internal import RedlockCore

/// Makes ``NodeFacts`` of the columns that every SQL store answers to ``SQLStatement/facts``, after the version of the table:
///
/// 1. the identity of the run: another one after a restart, and after a crash of a part of the server
/// 2. the time since its start, in microseconds
/// 3. 0 if it takes writes, 1 if it takes none because it is a replica, or another reason
/// 4. 1 if every commit is on the disk before it is answered
/// 5. the name of its history; null if it has none
/// 6. if it was a replica since its start, any value but 0; else 0 or nothing
enum SQLFacts {
    static func greeting(_ values: [String?]) throws(SQLServer.Unfit) -> Greeting {
        guard values.count >= 5, let run = values[0], !run.isEmpty, let text = values[1],
            let uptime = Int64(text), let readOnly = values[2], let isDurable = values[3]
        else { return .malformed("the server did not say since when it runs, or how it keeps its writes") }
        guard readOnly == "0" || readOnly == "1" else {
            throw SQLServer.Unfit(reason: "it takes no locks: \(readOnly.excerpt())")
        }
        let wasReplica = values.count > 5 && values[5] ?? "0" != "0"
        let longest = Limits.longestUptime.count / 1_000
        return .server(
            NodeFacts(
                runID: run, uptime: .microseconds(min(max(uptime, -longest), longest)),
                durability: isDurable == "1" ? .everyWrite : .no, isReplica: readOnly == "1",
                lineage: values[4].map {
                    NodeFacts.Lineage(present: $0, beforePromotion: wasReplica ? "a replica" : nil)
                }))
    }
}
