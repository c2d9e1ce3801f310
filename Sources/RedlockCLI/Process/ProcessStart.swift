import CRedlockProcess
import RedlockHost
import RedlockPlatform

/// The state that the process inherited, saved and repaired before anything else happens. The process may have been
/// started with any signal ignored or blocked, and without standard input, output or error.
struct ProcessStart: Sendable {
    /// The signals that are passed on to the command.
    static let forwarded = [SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM, SIGWINCH]

    /// The inherited signal state. The command is started with it.
    let inherited: SignalState
    /// The signals that the main thread waits for. A signal that was inherited as ignored or blocked is not among
    /// them, so it stays without effect.
    let awaited: sigset_t
    /// The signals among them that end or stop this program, as they do any other, while it only prints.
    let ending: sigset_t

    /// Reads the inherited state and blocks the signals. Call it before any thread is started, because threads
    /// inherit the blocked signals.
    init() {
        Self.fillStandardStreams()
        let inherited = SignalState.current
        self.inherited = inherited
        var awaited = Self.set(of: (Self.forwarded + [SIGTSTP]).filter { inherited.takes($0) })
        ending = awaited
        // The end of the command must be noticed, whatever state was inherited.
        unsafe sigaddset(&awaited, SIGCHLD)
        self.awaited = awaited
        cprocess_expect_children()
        // The reader of the output may leave, and a file may reach its limit.
        signal(SIGPIPE, SIG_IGN)
        signal(SIGXFSZ, SIG_IGN)
        unsafe pthread_sigmask(SIG_BLOCK, &awaited, nil)
        // A write unblocks the signals, because its reader may never come. They must end the program then.
        for number in Self.forwarded where number != SIGWINCH && inherited.takes(number) { cprocess_end_on(number) }
        // In the background, these signals would stop this program: SIGTTOU when it gives the terminal away, and
        // SIGTTIN with the rest of its group when another member reads from the terminal. It must not stop while the
        // command runs.
        var background = Self.set(of: [SIGTTOU, SIGTTIN])
        unsafe pthread_sigmask(SIG_BLOCK, &background, nil)
    }

    /// Fills missing descriptors among 0 to 2, so that no socket becomes the command's standard output. The command
    /// does not inherit the substitutes: it gets the descriptors that it would have without this program.
    private static func fillStandardStreams() {
        for number in STDIN_FILENO...STDERR_FILENO where fcntl(number, F_GETFD) < 0 {
            // `open` returns the lowest free descriptor. That is this one, because the lower ones are filled. Without
            // /dev, any descriptor will do.
            if unsafe open("/dev/null", O_RDWR | O_CLOEXEC) < 0 {
                _ = makeSocket(AF_UNIX, kind: .datagram)
            }
        }
    }

    /// Whether the process was started without standard output.
    static var lacksOutput: Bool { fcntl(STDOUT_FILENO, F_GETFD) & FD_CLOEXEC != 0 }

    /// Stops this process, as Ctrl-Z does, and returns when it continues.
    ///
    /// - Parameter withGroup: Whether the whole process group stops. It must if the terminal did not send the group
    ///   the signal.
    /// - Returns: False if the process was not stopped: the kernel does not stop a process that no shell could
    ///   continue.
    static func stop(withGroup: Bool, by number: Int32 = SIGTSTP) -> Bool {
        var stop = set(of: [number])
        var resume = set(of: [SIGCONT])
        var before = sigset_t()
        // SIGCONT is blocked, so that it stays pending and shows afterwards that it came.
        unsafe pthread_sigmask(SIG_BLOCK, &resume, &before)
        defer { unsafe pthread_sigmask(SIG_SETMASK, &before, nil) }
        if withGroup { kill(0, number) } else { raise(number) }
        unsafe pthread_sigmask(SIG_UNBLOCK, &stop, nil)
        var now = cprocess_timespec(0)
        var info = unsafe siginfo_t()
        return unsafe cprocess_take_signal(&resume, &info, &now) == SIGCONT
    }

    private static func set(of numbers: [Int32]) -> sigset_t {
        var signals = sigset_t()
        unsafe sigemptyset(&signals)
        for number in numbers { unsafe sigaddset(&signals, number) }
        return signals
    }
}
