import RedlockJobs

/// The exit status of a process: an exit code, or the signal that killed the process.
enum Exit: Hashable, Sendable {
    case code(Int32)
    case signal(Int32)

    /// The exit code that a shell reports.
    var shellCode: Int32 {
        switch self {
        case .code(let code): code
        case .signal(let number): ExitCode.signal(number)
        }
    }
}

/// The final result of the child process. Determines this program's exit status, the outcome in the job record, and
/// whether the child starts again.
enum Verdict: Hashable, Sendable {
    case succeeded
    case failed(exitCode: Int32)
    /// This program received a signal, and the child process then ended without success.
    case interrupted(Exit)
    /// The child process exited with 0 after a termination signal, so it may have stopped half-way.
    case unconfirmed(signal: Int32)
    /// The child process exited with 0, but the work may be incomplete: some of its descendants were still running, and
    /// this program had to signal them.
    case cutShort(Exit)
    /// The work was stopped because the lock was lost.
    case lost

    var exit: Exit {
        switch self {
        case .succeeded: .code(0)
        case .failed(let code): .code(code)
        case .interrupted(let exit), .cutShort(let exit): exit
        case .unconfirmed(let signal): .signal(signal)
        case .lost: .code(ExitCode.lost)
        }
    }

    /// Returns the outcome to store in the job record. Only `failed` outcomes count toward the attempt limit.
    func outcome(lossReason: String) -> RunAttempt.Outcome {
        switch self {
        case .succeeded: .succeeded
        case .failed(let code): .failed(reason: "exit code \(code)", exitCode: code)
        case .interrupted, .unconfirmed, .cutShort: .interrupted
        case .lost: .failed(reason: lossReason, exitCode: ExitCode.lost)
        }
    }

    /// Whether to start the child process again. A scheduled run restarts after a failure or a lost lock. A leader
    /// (`--forever`) restarts only after a lost lock, and leaves failures to systemd or Kubernetes.
    func startsAgain(asLeader isLeader: Bool) -> Bool {
        switch self {
        case .lost: true
        case .failed: !isLeader
        case .succeeded, .interrupted, .unconfirmed, .cutShort: false
        }
    }
}
