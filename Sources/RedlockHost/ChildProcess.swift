package import CRedlockProcess
internal import RedlockPlatform
internal import RedlockText

/// A child process, identified by its process ID.
///
/// The owner must terminate and reap the child. The system does not reuse the process ID until the child is reaped.
package final class ChildProcess: Sendable {
    package let id: pid_t

    package enum Family: Sendable {
        /// The child starts a new Unix session, so Ctrl-C in a terminal does not reach it.
        case ownSession
        /// The child starts a new process group in the current Unix session. The group can be signalled as a whole.
        case ownGroup
    }

    /// One of the child's standard streams.
    package enum Stream: Sendable {
        case null
        /// The stream is a duplicate of this descriptor.
        case descriptor(Int32)
        /// The stream is inherited from this process, even if it is closed.
        case inherited

        fileprivate init(_ descriptor: Int32?) { self = descriptor.map { .descriptor($0) } ?? .null }

        fileprivate var number: Int32 {
            switch self {
            case .null: Int32(cprocess_nothing)
            case .descriptor(let number): number
            case .inherited: Int32(cprocess_unchanged)
            }
        }
    }

    /// The settings for starting a child, other than its arguments.
    package struct Conditions: Sendable {
        package var input = Stream.null
        package var output = Stream.null
        package var errors = Stream.null
        /// The descriptors that the child does not inherit, even if they lack close-on-exec.
        package var withheld: [Int32] = []
        package var family = Family.ownSession
        /// Additional environment variables, as `NAME=value`. They override inherited variables with the same name.
        package var environment: [[UInt8]] = []
        /// The names of environment variables that the child does not inherit.
        package var withoutVariables: [String] = []
        /// The child's initial signal state. By default, the child blocks no signals, and ignores those that this
        /// process ignores.
        package var signals = SignalState()
        /// The parent-death signal, which the child receives when the *thread* that started it exits; nil for none. The
        /// signal is not sent to the child's own children, or to a child that has changed its user ID.
        package var deathSignal: Int32?

        package init() {}
    }

    /// The status of a child, as reported by `waitpid`.
    package enum Status: Hashable, Sendable {
        case exited(Int32)
        case signalled(Int32)
        /// The child was stopped by this signal, and may be continued.
        case stopped(Int32)
        /// The child has exited, but its status is lost because other code reaped it.
        case unknown
    }

    init(id: pid_t) { self.id = id }

    package convenience init(_ arguments: [[UInt8]], conditions: Conditions) throws(SpawnError) {
        self.init(id: try unsafe Self.start(arguments, conditions: conditions, watchdog: nil))
    }

    /// Starts the program, and returns the ID of the new child: the program's process, or its watchdog.
    static func start(
        _ arguments: [[UInt8]], conditions: Conditions, watchdog: OpaquePointer?
    ) throws(SpawnError) -> pid_t {
        let words = unsafe CStrings(arguments)
        let variables = unsafe CStrings(Self.environment(conditions))
        defer {
            unsafe words.free()
            unsafe variables.free()
        }
        let streams = (conditions.input.number, conditions.output.number, conditions.errors.number)
        var id: pid_t = 0
        let status = unsafe (conditions.withheld + [-1]).withUnsafeBufferPointer { withheld in
            var how = unsafe cprocess_start(
                arguments: words.pointers, environment: variables.pointers, descriptors: streams,
                withheld: withheld.baseAddress, own_session: conditions.family == .ownSession ? 1 : 0,
                mask: conditions.signals.blocked, ignored: conditions.signals.ignored,
                defaults: conditions.signals.defaults, death_signal: conditions.deathSignal ?? 0,
                watchdog: watchdog)
            return unsafe cprocess_start(&how, &id)
        }
        guard status == 0 else { throw SpawnError(program: arguments[0], number: status) }
        return id
    }

    /// Starts a program, by default in a new Unix session.
    ///
    /// - Parameters:
    ///   - input: The descriptor for the child's standard input; nil for `/dev/null`. `output` and `errors` work in the
    ///     same way.
    package convenience init(
        _ arguments: [String], input: Int32? = nil, output: Int32? = nil, errors: Int32? = nil,
        family: Family = .ownSession
    ) throws(SpawnError) {
        var conditions = Conditions()
        conditions.family = family
        conditions.input = Stream(input)
        conditions.output = Stream(output)
        conditions.errors = Stream(errors)
        try self.init(arguments.map { [UInt8]($0.utf8) }, conditions: conditions)
    }

    private static func environment(_ conditions: Conditions) -> [[UInt8]] {
        func name(_ variable: [UInt8]) -> ArraySlice<UInt8> { variable.prefix { $0 != UInt8(ascii: "=") } }
        let replaced =
            conditions.environment.map { name($0) } + conditions.withoutVariables.map { [UInt8]($0.utf8)[...] }
        var variables: [[UInt8]] = []
        var next = unsafe environ
        while let variable = unsafe next.pointee {
            let bytes = unsafe [UInt8](UnsafeRawBufferPointer(start: variable, count: strlen(variable)))
            if !replaced.contains(name(bytes)) { variables.append(bytes) }
            unsafe next += 1
        }
        return variables + conditions.environment
    }
}

// MARK: - Signals

extension ChildProcess {
    package enum SignalFailure: Error, Hashable {
        /// No process is left to receive the signal.
        case gone
        /// The system does not allow the signal, because the child runs as another user.
        case notPermitted
    }

    package func signal(_ number: Int32) {
        _ = kill(id, number)
    }

    /// Sends a signal to every process in the child's group that this user may signal.
    ///
    /// - Throws: `notPermitted` if this user may signal no process in the group; `gone` if the group is empty.
    package func signalGroup(_ number: Int32) throws(SignalFailure) {
        guard kill(-id, number) != 0 else { return }
        throw errno == EPERM ? .notPermitted : .gone
    }

    /// Signals a process that is no child of this one, so that its ID may be reused at any moment.
    ///
    /// - Parameter isSame: Confirms that the ID still means the intended process. It is asked once a handle is open.
    package static func signal(_ number: Int32, to id: pid_t, if isSame: () -> Bool) throws(SignalFailure) {
        let handle = cprocess_open(id)
        defer { if handle >= 0 { close(handle) } }
        let error = isSame() ? cprocess_signal(handle, id, number) : ESRCH
        if error != 0 { throw error == EPERM ? .notPermitted : .gone }
    }
}

// MARK: - Waiting

extension ChildProcess {
    /// Blocks until the child exits, and reaps it. Call this method only once.
    @discardableResult
    package func wait() -> Status {
        var status: Int32 = 0
        while unsafe waitpid(id, &status, 0) < 0 {
            if errno != EINTR { return .unknown }
        }
        return Self.status(status)
    }

    /// Returns the child's new status if it has exited or stopped since the last call, or else nil. Does not block.
    package func poll() -> Status? {
        var status: Int32 = 0
        switch unsafe waitpid(id, &status, WNOHANG | WUNTRACED) {
        case id: return Self.status(status)
        case -1 where errno == ECHILD: return .unknown
        default: return nil
        }
    }

    /// Reaps all exited children except `child`. A process can have children that it did not spawn: orphans that it
    /// adopted as PID 1 or as a subreaper, and children of the program that ran before `exec`.
    package static func reapOthers(than child: ChildProcess?) {
        // Do not reap `child` here, because ``poll()`` needs its exit status. `waitid` keeps reporting `child` until it
        // is reaped, so the loop must stop there. A later call reaps the remaining children.
        while let id = endedChild(), id != child?.id {
            var status: Int32 = 0
            guard unsafe waitpid(id, &status, WNOHANG) == id else { return }
        }
    }

    /// Whether this process has any child.
    package static var hasAny: Bool {
        var info = unsafe siginfo_t()
        return unsafe waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0
    }

    /// Returns the ID of an exited child without reaping it; nil if there is none.
    private static func endedChild() -> pid_t? {
        var info = unsafe siginfo_t()
        guard unsafe waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0 else { return nil }
        let id = unsafe cprocess_child(&info)
        return id == 0 ? nil : id
    }

    /// Decodes a `waitpid` status like the C macros (`WIFEXITED` and others), which Swift cannot call.
    static func status(_ raw: Int32) -> Status {
        if raw & 0xff == 0x7f { return .stopped((raw >> 8) & 0xff) }
        return raw & 0x7f == 0 ? .exited((raw >> 8) & 0xff) : .signalled(raw & 0x7f)
    }
}

/// A null-terminated array of C strings, as `execve` expects.
@unsafe
private struct CStrings {
    let pointers: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>
    private let count: Int

    /// Copies the byte strings into C strings. A string that contains a zero byte is truncated there.
    init(_ words: [[UInt8]]) {
        unsafe count = words.count
        unsafe pointers = .allocate(capacity: count + 1)
        for (index, word) in words.enumerated() {
            unsafe (pointers + index).initialize(to: strdup(word.map { CChar(bitPattern: $0) } + [0]))
        }
        unsafe (pointers + count).initialize(to: nil)
    }

    func free() {
        for index in unsafe 0..<count { unsafe RedlockPlatform.free(pointers[index]) }
        unsafe pointers.deallocate()
    }
}
