package import RedlockCore

extension Capabilities {
    package var queueing: StoredKeys.Queueing { hasAllModes ? .reserving : .checking }

    /// Converts an answer of ``StoredKeys`` to the answer that this kind of store gives. Only etcd differs: it reports
    /// the remaining time in whole seconds, rounded down for the first waiter and up for the others.
    package func reported(_ answer: Answer) -> Answer {
        guard self == .etcd, case .refused(let blocker, let remaining?, let owner, let ahead) = answer else {
            return answer
        }
        let seconds = Nanoseconds.seconds(remaining.count / 1_000_000_000 + (ahead > 0 ? 1 : 0))
        return .refused(blocker, remaining: max(seconds, .milliseconds(100)), owner: owner, ahead: ahead)
    }
}
