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
                if case .rows(let want, _) = report.value { "rows of \(want)" } else {
                    report.value?.isMarker == true ? "marker" : report.value == .reserved ? "reserved" : "lock"
                }
            let tokens = (report.value?.holders ?? []).map { $0.owner?.token.description ?? "" }.sorted()
            let line = report.line.map { "\($0.rank) \($0.want)" }
            return
                "key(\(form), \(tokens) of \(report.rowCount), line \(line), number \(report.fencingNumber ?? -1), subscribers \(report.subscribers ?? -1))"
        default: return "\(self)"
        }
    }
}

extension Channel.Message {
    var time: Nanoseconds {
        switch self {
        case .taken(let time), .turn(_, let time, _): time
        case .released, .free, .wanted: .zero
        }
    }

    var withoutTime: Channel.Message {
        switch self {
        case .taken: .taken(.zero)
        case .turn(let rank, _, let isEverywhere): .turn(rank, .zero, isEverywhere: isEverywhere)
        case .released, .free, .wanted: self
        }
    }
}
