/// Reports each kind of warning about a node only once.
struct NodeWarnings: Sendable {
    enum Kind {
        case serverInfo, clock, eviction, durability, notifications, leader
    }

    private var reported: Set<Kind> = []

    mutating func reportOnce(_ kind: Kind, report: Report, into batch: inout Batch) {
        if reported.insert(kind).inserted { batch.report(report) }
    }
}
