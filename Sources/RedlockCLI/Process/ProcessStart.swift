import CRedlockProcess
import RedlockHost
import RedlockPlatform

/// Saves the signal state that the process inherited, and sets up signals and standard streams at startup. The process
/// may have been started with any signal ignored or blocked, and with standard input, output or error closed.
struct ProcessStart: Sendable {
    /// The signals that are passed on to the child process.
    static let forwarded = [SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM, SIGWINCH]
    /// The awaited signals that neither end nor suspend this program.
    static let notices = [SIGCHLD, SIGWINCH, SIGTTIN, SIGTTOU]

    /// The signal state that this process inherited. The child process starts with the same state.
    let inherited: SignalState
    /// The signals that the main thread waits for. The set always contains SIGCHLD, SIGTTIN and SIGTTOU. It omits any
    /// other signal that was ignored or blocked when this process started.
    let awaited: sigset_t
    /// The signals in `awaited` except those three. They are unblocked during a blocking write of output, so that they
    /// can terminate or suspend the program as usual.
    let ending: sigset_t

    /// Reads the inherited state and blocks the signals. Must run before any thread is started, because new threads
    /// inherit the signal mask.
    init() {
        Self.fillStandardStreams()
        let inherited = SignalState.current
        self.inherited = inherited
        var awaited = Self.set(of: (Self.forwarded + [SIGTSTP]).filter { inherited.takes($0) })
        ending = awaited
        // Always wait for SIGCHLD, even if it was inherited as ignored or blocked, so that the child's exit is noticed.
        unsafe sigaddset(&awaited, SIGCHLD)
        // This program must keep running while its child has the terminal. These two signals would suspend it when
        // another member of the process group uses the terminal, and SIGTTOU also when it takes the terminal back.
        for number in [SIGTTIN, SIGTTOU] { unsafe sigaddset(&awaited, number) }
        self.awaited = awaited
        cprocess_expect_children()
        // Do not die if the reader of the output closes the pipe, or if an output file reaches its size limit.
        signal(SIGPIPE, SIG_IGN)
        signal(SIGXFSZ, SIG_IGN)
        unsafe pthread_sigmask(SIG_BLOCK, &awaited, nil)
        // Install handlers that terminate the program, so that Ctrl-C or SIGTERM works even if a write to standard
        // output or error hangs. The handlers run only during such a write; at other times the signals are blocked.
        for number in Self.forwarded where number != SIGWINCH && inherited.takes(number) { cprocess_end_on(number) }
    }

    /// Opens a placeholder for each closed standard stream (descriptors 0 to 2). Otherwise a new socket could get one
    /// of these numbers, and be used as a standard stream. The child process does not inherit the placeholders.
    private static func fillStandardStreams() {
        for number in STDIN_FILENO...STDERR_FILENO where fcntl(number, F_GETFD) < 0 {
            // `open` returns the lowest free descriptor, which is `number` because all lower ones are open. If /dev is
            // missing, use a socket as the placeholder.
            if unsafe open("/dev/null", O_RDWR | O_CLOEXEC) < 0 {
                _ = makeSocket(AF_UNIX, kind: .datagram)
            }
        }
    }

    /// Whether the process was started without standard output.
    static var lacksOutput: Bool { fcntl(STDOUT_FILENO, F_GETFD) & FD_CLOEXEC != 0 }

    /// Suspends this process with the signal `number`, as Ctrl-Z does. Returns when the process is continued.
    ///
    /// - Parameter withGroup: Whether to suspend the whole process group. Must be true if the terminal did not send the
    ///   signal to this group.
    /// - Returns: False if the process was not suspended. The kernel ignores the signal if there is no shell that could
    ///   continue the process.
    static func stop(withGroup: Bool, by number: Int32 = SIGTSTP) -> Bool {
        var stop = set(of: [number])
        var resume = set(of: [SIGCONT])
        var before = sigset_t()
        // Block SIGCONT, so that the check below can find it pending. That proves that the process was suspended.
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
