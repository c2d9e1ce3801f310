import RedlockCore

extension Answer {
    /// The time in the answer. It is the only part that may differ from the model's, by how long commands take.
    var time: Nanoseconds {
        switch self {
        case .refused(_, let remaining, _, _): remaining ?? .zero
        case .key(let report): report.remaining
        case .clock(let wall): wall
        default: .zero
        }
    }

    /// The answer without its time, and without what the model does not have: labels, revisions, the words of errors.
    var comparable: String {
        switch self {
        case .refused(let blocker, let remaining, let owner, let ahead):
            return "refused(\(blocker), \(remaining == nil ? "no time" : "a time"), \(owner), \(ahead))"
        case .failed(let error): return "failed(\(error.kind))"
        case .clock: return "clock"
        case .key(let report):
            if let value = report.value.flatMap(VersionedValue.init) { return "value(\(value.stored))" }
            let form =
                if case .sharedHolders(let want, _) = report.value { "rows of \(want)" } else {
                    report.value == .reserved ? "reserved" : "lock"
                }
            let ownerIDs = (report.value?.holders ?? []).map { $0.owner?.ownerID.description ?? "" }.sorted()
            let waiters = report.waiters.map { "\($0.order) \($0.want)" }
            return
                "key(\(form), \(ownerIDs) of \(report.holderCount), waiters \(waiters), number \(report.fencingCounter ?? -1))"
                + (report.announcement?.stored ?? "")
        default: return "\(self)"
        }
    }
}
