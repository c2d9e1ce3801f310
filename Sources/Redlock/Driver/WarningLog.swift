internal import RedlockCore
internal import RedlockIO
internal import RedlockPlatform

/// Writes warnings and errors as lines of text, for programs that do not read events.
///
/// A thread of its own does the writing, so a blocked descriptor delays no lock. The rule against floods: *in one minute, each kind of event
/// gets ten lines at most, and no line is repeated.* The tenth line announces that limit, and the next one says how many were left out.
final class WarningLog: Sendable {
    static let linesPerKind = 10
    static let period = Nanoseconds.seconds(60)
    /// How long the exit of the process waits for lines that are not written yet.
    private static let flushLimit = Nanoseconds.seconds(1)

    /// The log of all clients of this process. It is nil if standard error is closed, because a connection may then get its number.
    static let standardError = fcntl(STDERR_FILENO, F_GETFD) < 0 ? nil : WarningLog(to: STDERR_FILENO, time: .machine)

    /// What makes two events of one kind the same warning. Their times and numbers may differ.
    private struct Subject: Hashable {
        let texts: [String?]
        let resource: Resource?
        let runAttempt: Int?

        init(_ event: Redlock.Event) {
            texts = [event.node, event.run, event.lease, event.reason]
            resource = event.resource
            runAttempt = event.runAttempt
        }
    }

    private struct Quota {
        var periodEnd = Int64.min
        var written: Set<Subject> = []
        var leftOut = 0

        /// Returns what to append to the line; nil if it is left out.
        mutating func admit(_ subject: Subject, at now: Int64) -> String? {
            if periodEnd <= now { self = Quota(periodEnd: now + period.count, leftOut: leftOut) }
            guard written.count < linesPerKind, written.insert(subject).inserted else {
                leftOut += 1
                return nil
            }
            defer { leftOut = 0 }
            let earlier = leftOut > 0 ? " (similar earlier lines left out: \(leftOut))" : ""
            let later = written.count == linesPerKind ? " (further lines of this kind are left out for a minute)" : ""
            return earlier + later
        }
    }

    private let descriptor: Int32
    private let time: TimeSource
    private let quotas = Locked<[Redlock.Event.Kind: Quota]>([:])
    /// Nil until the first line, so that a healthy process has no thread for it.
    private let queue = Locked<OutputQueue?>(nil)

    init(to descriptor: Int32, time: TimeSource) {
        self.descriptor = descriptor
        self.time = time
    }

    /// Writes the event if it is a warning or an error. It never blocks.
    func write(_ event: Redlock.Event) {
        guard event.severity >= .warning else { return }
        let note = quotas.withLock { $0[event.kind, default: Quota()].admit(Subject(event), at: time.nanoseconds) }
        guard let note else { return }
        startedQueue()?.add("redlock: \(event.severity): \(event.description.printable)\(note)\n")
    }

    /// Returns nil if the system refuses a thread. The next line tries again.
    private func startedQueue() -> OutputQueue? {
        queue.withLock { queue in
            guard queue == nil else { return queue }
            queue = try? OutputQueue(to: descriptor) {
                "redlock: \($0) lines were dropped: standard error was not being read"
            }
            if queue != nil { atexit { WarningLog.standardError?.flush() } }
            return queue
        }
    }

    private func flush() { queue.withLock { $0 }?.flush(atMost: Self.flushLimit.count) }
}
