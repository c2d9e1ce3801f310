import RedlockCore

extension Answer {
    /// The time in the answer. It is the only part that may differ from the model's, by how long commands take.
    var time: Nanoseconds {
        switch self {
        case .refused(_, let remaining): remaining ?? .zero
        case .key(let report): report.remaining
        case .clock(let wall): wall
        default: .zero
        }
    }

    /// The answer without its time, and without what the model does not have: labels, revisions, the words of errors.
    var comparable: String {
        switch self {
        case .refused(let obstacle, let remaining):
            return "refused(\(obstacle), \(remaining == nil ? "no time" : "a time"))"
        case .failed(let error): return "failed(\(error.kind))"
        case .clock: return "clock"
        case .key(let report):
            let form =
                if case .rows(let permits, _) = report.value { "rows of \(permits ?? 0)" } else {
                    report.value?.isMarker == true ? "marker" : "lock"
                }
            let tokens = [report.value?.holders, report.value?.writers].map { ($0 ?? []).map { $0.owner?.token } }
            return
                "key(\(form), \(tokens), number \(report.fencingNumber ?? -1), subscribers \(report.subscribers ?? -1))"
        default: return "\(self)"
        }
    }
}
