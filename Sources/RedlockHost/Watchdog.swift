package import CRedlockProcess
internal import RedlockPlatform

/// A second process that runs a command for its owner, and kills the command's work if the owner cannot.
///
/// An owner that gets SIGKILL or SIGSTOP can neither renew a lock nor stop the work under it. So the watchdog stands
/// between the owner and the command. **It kills all descendants when the owner dies, or when a deadline passes that the
/// owner moves with each renewal.** As their subreaper, the watchdog finds them in any process group or session. If the
/// watchdog dies, the kernel kills the command's process group. The owner adopts the rest, and must kill it.
///
/// For example, a lease is renewed at 10 s and valid until 39.7 s, and the owner is stopped at 12 s. The work is killed
/// at 39.7 s, and the next holder begins at 40 s.
///
/// The watchdog reports through shared memory, and sends SIGCHLD to the owner when the command exits or stops.
@safe
package final class Watchdog: @unchecked Sendable {
    /// The process name, as in `ps`.
    package static let name = CPROCESS_WATCHDOG_NAME

    /// The watchdog's own process, a child of this process.
    package let process: ChildProcess
    /// The command's process ID. Only the watchdog can reap it, so get its status from ``pollCommand()``.
    package let command: pid_t
    private let shared: OpaquePointer

    /// Starts the watchdog and the command.
    package init(
        running arguments: [[UInt8]], conditions: ChildProcess.Conditions, until deadline: ContinuousClock.Instant
    ) throws(ChildProcess.SpawnError) {
        guard let shared = unsafe cprocess_watchdog_create() else {
            throw ChildProcess.SpawnError(program: arguments[0], number: errno)
        }
        unsafe cprocess_watchdog_set_deadline(shared, Self.nanoseconds(until: deadline))
        do throws(ChildProcess.SpawnError) {
            process = ChildProcess(
                id: try unsafe ChildProcess.start(arguments, conditions: conditions, watchdog: shared))
            command = unsafe cprocess_watchdog_report(shared).command
            // The watchdog was killed before it could start the command.
            guard command > 0 else { throw ChildProcess.SpawnError(program: arguments[0], number: ECHILD) }
        } catch {
            unsafe cprocess_watchdog_destroy(shared)
            throw error
        }
        unsafe self.shared = shared
    }

    deinit { unsafe cprocess_watchdog_destroy(shared) }

    private var report: cprocess_watchdog_report { unsafe cprocess_watchdog_report(shared) }

    /// Returns true once if the deadline has passed while descendants were alive. The watchdog reports no exit after
    /// the deadline until this call.
    package func pollExpiry() -> Bool {
        guard report.has_expired, unsafe cprocess_watchdog_acknowledge_expiry(shared) else { return false }
        process.signal(SIGCHLD)
        return true
    }

    /// Whether the command's process group has never been seen empty.
    package var hasGroup: Bool { unsafe cprocess_watchdog_has_group(shared) }

    /// Signals the command's process group.
    package func signalGroup(_ number: Int32) throws(ChildProcess.SignalFailure) {
        guard hasGroup else { throw .gone }
        try ChildProcess(id: command).signalGroup(number)
    }

    /// Makes the watchdog kill until no descendant is left. It must not have been reaped.
    package func requestKill() {
        unsafe cprocess_watchdog_request_kill(shared)
        process.signal(SIGCONT)
    }

    /// Ends the watchdog and reaps it. The descendants that are left keep running.
    package func dismiss() {
        unsafe cprocess_watchdog_dismiss(shared)
        process.signal(SIGCONT)
        process.wait()
    }

    /// Whether all descendants have exited. The watchdog then exits too.
    package var isFinished: Bool { report.is_finished }

    /// Whether the command has exited, so that its process ID may be reused.
    package var hasCommandExited: Bool { report.status != cprocess_running && !isStop(report.status) }

    /// Moves the deadline. Does not block, and may be called on any thread.
    package func setDeadline(_ deadline: ContinuousClock.Instant) {
        unsafe cprocess_watchdog_set_deadline(shared, Self.nanoseconds(until: deadline))
    }

    /// Returns the command's status if it has exited, or has stopped since the last call. Otherwise returns nil.
    package func pollCommand() -> ChildProcess.Status? {
        let status = report.status
        guard status != cprocess_running else { return nil }
        if isStop(status) { unsafe cprocess_watchdog_acknowledge_stop(shared, status) }
        return ChildProcess.status(status)
    }

    /// Returns the result of a scan of /proc, or nil if the watchdog may have reaped a process during the scan. That
    /// process could have started another one, which the scan has missed.
    package func withoutReaping<Result>(_ scan: () -> Result) -> Result? {
        let sequence = report.sequence
        let result = scan()
        return sequence.isMultiple(of: 2) && report.sequence == sequence ? result : nil
    }

    private func isStop(_ status: Int32) -> Bool {
        if case .stopped = ChildProcess.status(status) { true } else { false }
    }

    private static func nanoseconds(until deadline: ContinuousClock.Instant) -> Int {
        Int((deadline - .now) / .nanoseconds(1))
    }
}
