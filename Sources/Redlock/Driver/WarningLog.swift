internal import RedlockCore
internal import RedlockPlatform
internal import RedlockText

/// Writes warnings and errors as lines of text, for programs that do not read events.
///
/// A dedicated thread does the writing, so a blocked file descriptor cannot delay a lock. The log is rate-limited: *in
/// one minute, each kind of event gets at most ten lines, and no line is repeated. At the end of the minute, the last
/// suppressed line is written, with the number of suppressed lines.*
final class WarningLog: Sendable {
    static let linesPerKind = 10
    /// The maximum time to wait at process exit for buffered lines to be written.
    private static let flushLimit = Nanoseconds.seconds(1)

    /// The log that all clients in this process share. Nil if standard error is closed: a socket could then get file
    /// descriptor 2, and the log would write to that socket.
    static let standardError = fcntl(STDERR_FILENO, F_GETFD) < 0 ? nil : WarningLog(to: STDERR_FILENO)

    /// The fields by which duplicate warnings of one kind are detected. Other fields, such as durations, may differ.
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

    /// The rate-limit state for one kind of event in the current minute.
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
    /// The rate-limit state of each event kind. A rate-limit period (one minute by default) starts with the first
    /// warning. The dictionary is emptied when the period ends.
    private let quotas = Locked<[Redlock.Event.Kind: Quota]>([:])
    /// The output queue. Created for the first line, so that a process without warnings has no writer thread.
    private let queue = Locked<OutputQueue?>(nil)

    init(to descriptor: Int32, periodSeconds: UInt32 = 60) {
        self.descriptor = descriptor
        self.periodSeconds = periodSeconds
    }

    /// Writes the event if it is a warning or an error. Never blocks.
    func write(_ event: Redlock.Event) {
        var event = event
        guard event.severity >= .warning, event.publish() else { return }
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

    /// Returns the output queue, and creates it on first use. Returns nil if the writer thread cannot be started; the
    /// next call tries again.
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
