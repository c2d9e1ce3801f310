import RedlockJobs

/// How a process ends.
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

/// What has become of the work of a command. The exit status, the job record and the next start all follow from this.
enum Verdict: Hashable, Sendable {
    case succeeded
    case failed(exitCode: Int32)
    /// The command ended without success after this program had received a signal.
    case interrupted(Exit)
    /// The command exited with 0 after a termination signal, so it may have stopped half-way.
    case unconfirmed(signal: Int32)
    /// The command exited with 0, but this program had to signal the processes that it left running.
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

    /// The outcome for the job record. Only a failure costs an attempt.
    func outcome(lossReason: String) -> RunAttempt.Outcome {
        switch self {
        case .succeeded: .succeeded
        case .failed(let code): .failed(reason: "exit code \(code)", exitCode: code)
        case .interrupted, .unconfirmed, .cutShort: .interrupted
        case .lost: .failed(reason: lossReason, exitCode: ExitCode.lost)
        }
    }

    /// A scheduled run is retried after any failed attempt. A leader starts again only after a lost lock: systemd or Kubernetes must see
    /// every other end.
    func startsAgain(asLeader isLeader: Bool) -> Bool {
        switch self {
        case .lost: true
        case .failed: !isLeader
        case .succeeded, .interrupted, .unconfirmed, .cutShort: false
        }
    }
}
