internal import RedlockCore
internal import RedlockPlatform

/// Writes warnings and errors as lines of text, for programs that do not read events.
///
/// A thread of its own does the writing, so a blocked descriptor delays no lock. The rule against floods: *in one minute, each kind of event
/// gets ten lines at most, and no line is repeated. At the end of the minute, the last line that was left out follows, with their number.*
final class WarningLog: Sendable {
    static let linesPerKind = 10
    /// How long the exit of the process waits for lines that are not written yet.
    private static let flushLimit = Nanoseconds.seconds(1)

    /// The log of all clients of this process. It is nil if standard error is closed, because a connection may then get its number.
    static let standardError = fcntl(STDERR_FILENO, F_GETFD) < 0 ? nil : WarningLog(to: STDERR_FILENO)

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

    /// The lines of one kind in the current minute.
    private struct Quota {
        var written: Set<Subject> = []
        var leftOut: (count: Int, last: Redlock.Event)?

        mutating func admit(_ event: Redlock.Event) -> Bool {
            if written.count < linesPerKind, written.insert(Subject(event)).inserted { return true }
            leftOut = ((leftOut?.count ?? 0) + 1, event)
            return false
        }
    }

    private let descriptor: Int32
    private let periodSeconds: UInt32
    /// Empty between periods. A period begins with its first line.
    private let quotas = Locked<[Redlock.Event.Kind: Quota]>([:])
    /// Nil until the first line, so that a healthy process has no thread for it.
    private let queue = Locked<OutputQueue?>(nil)

    init(to descriptor: Int32, periodSeconds: UInt32 = 60) {
        self.descriptor = descriptor
        self.periodSeconds = periodSeconds
    }

    /// Writes the event if it is a warning or an error. It never blocks.
    func write(_ event: Redlock.Event) {
        guard event.severity >= .warning else { return }
        let (isFirst, isAdmitted) = quotas.withLock { ($0.isEmpty, $0[event.kind, default: Quota()].admit(event)) }
        if isAdmitted { add(event) }
        if isFirst { startPeriod() }
    }

    private func startPeriod() {
        do {
            try startThread("redlock-log") { [self] in
                sleep(periodSeconds)
                endPeriod()
            }
        } catch {
            endPeriod()
        }
    }

    func endPeriod() {
        for case let (count, last)? in quotas.withLock({ exchange(&$0, with: [:]) }).values.map(\.leftOut) {
            add(last, note: " (delayed; the last of \(count) left out within a minute)")
        }
    }

    private func add(_ event: Redlock.Event, note: String = "") {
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

    private func flush() {
        endPeriod()
        queue.withLock { $0 }?.flush(atMost: Self.flushLimit.count)
    }
}
