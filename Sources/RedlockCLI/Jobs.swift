import Redlock
import RedlockPlatform

/// The command as it runs once, or repeatedly for retries and `--forever`: a ``Job`` for each run.
@MainThread
final class Jobs {
    private let settings: Job.Settings
    private let log: EventLog
    private(set) var current: Job
    /// Whether a signal asked this program to end. The command is not started again then.
    private(set) var shouldExit = false
    private let terminal = ControllingTerminal()
    /// The processes that pass the hang-up of the terminal on.
    private let shells = [getppid(), getsid(0)]

    init(_ settings: Job.Settings, log: EventLog) {
        self.settings = settings
        self.log = log
        current = Job(settings, terminal: terminal, log: log)
    }

    func prepareNextRun() { current = Job(settings, terminal: terminal, log: log) }

    /// Handles a signal that this program received.
    ///
    /// - Returns: False if the signal ends the wait for the lock.
    func handle(_ signal: ReceivedSignal) -> Bool {
        let endsProgram = endsProgram(signal)
        shouldExit = shouldExit || endsProgram
        // A service that stands by is asked to reload, or to reopen its log.
        let isForCommand = [SIGHUP, SIGUSR1, SIGUSR2, SIGALRM].contains(signal.number) && !endsProgram
        if settings.descendantPolicy == .ended, isForCommand, !current.hasStarted { return true }
        return current.handle(signal)
    }

    /// While the command runs, it decides what INT and QUIT mean, unless a user pressed Ctrl-C.
    private func endsProgram(_ signal: ReceivedSignal) -> Bool {
        let isIdle = !current.hasStarted || current.isOver
        return switch signal.number {
        case SIGTERM: true
        case SIGINT: isIdle || signal.isKey
        case SIGQUIT: isIdle
        case SIGHUP: signal.isFromTerminal || terminal.hasHungUp && shells.contains(signal.sender)
        default: false
        }
    }
}

extension RunCommand {
    /// The pause before the command is started again, so that another machine can take over and a command that fails at once
    /// does not keep this one busy. A random time of up to half of it is added.
    private static let pause = Duration.seconds(1)
    /// The pause doubles with each failure in a row, up to this time. A run that lasts this long counts as no failure.
    private static let longestPause = Duration.seconds(60)
    /// How often the pause checks for a signal.
    private static let signalCheckInterval = Duration.milliseconds(50)

    /// Runs the command under the lock, again and again, until a signal or a refused password ends it. Until it has run once, a
    /// command that cannot be started ends this program too, because that is usually a mistake in the arguments.
    @MainThread
    static func runForever(_ jobs: Jobs, options: RunOptions, redlock: Redlock, log: EventLog) async -> Outcome {
        var hasRun = false
        var failures = 0
        while true {
            let outcome = await run(jobs, options: options, redlock: redlock, log: log)
            hasRun = hasRun || jobs.current.hasStarted
            switch outcome {
            case .skipped: return outcome
            case _ where jobs.shouldExit || Task.isCancelled: return outcome
            case .done(let end) where end.wasEndedByUser, .lost(_, let end) where end.wasEndedByUser: return outcome
            case .notStarted(let error as RedlockError) where error.code == .accessDenied: return outcome
            case .notStarted(let error):
                guard hasRun else { return outcome }
                log.warning("\(error); retrying", event: "startsAgain")
            case .done(let end):
                log.warning(
                    "the command has ended with exit code \(end.exitCode); it starts again under the lock",
                    event: "startsAgain")
            case .lost(let error, _):
                log.warning(
                    "\(error.description); the command starts again when the lock is held again",
                    event: "startsAgain")
            }
            failures = jobs.current.hasFailed(within: longestPause) ? failures + 1 : 0
            jobs.prepareNextRun()
            let pause = min(pause * (1 << min(max(failures - 1, 0), 16)), longestPause)
            let end = ContinuousClock.now + pause + pause / 2 * Double.random(in: 0...1)
            while ContinuousClock.now < end {
                // A signal in the pause ends this program, as it does while it waits for the lock.
                if Task.isCancelled { return .notStarted(CancellationError()) }
                await MainThread.sleep(until: min(end, ContinuousClock.now + signalCheckInterval))
            }
        }
    }
}
