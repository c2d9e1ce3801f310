package import CRedlockProcess
internal import RedlockPlatform

/// A program that this process has started, by its process id.
///
/// The owner must end it and wait for it. The system does not reuse a process id before it was waited for.
package final class ChildProcess: Sendable {
    package let id: pid_t

    package enum Family: Sendable {
        /// A session of its own: Ctrl-C in a terminal does not reach it.
        case ownSession
        /// A process group of its own in this session. The group can be signalled as a whole.
        case ownGroup
    }

    /// One of the child's standard streams.
    package enum Stream: Sendable {
        case null
        /// A copy of this descriptor.
        case descriptor(Int32)
        /// The descriptor with the same number in this process, even if it is closed.
        case inherited

        fileprivate var number: Int32 {
            switch self {
            case .null: Int32(cprocess_nothing)
            case .descriptor(let number): number
            case .inherited: Int32(cprocess_unchanged)
            }
        }
    }

    /// The conditions of a start, besides the arguments.
    package struct Conditions: Sendable {
        package var input = Stream.null
        package var output = Stream.null
        package var errors = Stream.null
        package var family = Family.ownSession
        /// Variables as `NAME=value`. They replace variables of this process with the same name.
        package var environment: [[UInt8]] = []
        /// Variables of this process that the child does not get.
        package var withoutVariables: [String] = []
        /// The child's signal state. If nil, no signal is blocked, and signals that this process ignores are ignored.
        package var signals: SignalState?
        /// The signal that the child gets when the *thread* that started it has ended, however it ended; nil for
        /// none. It does not reach the child's own children, nor a child that has changed its user.
        package var deathSignal: Int32?

        package init() {}
    }

    /// The status of a child.
    package enum Status: Hashable, Sendable {
        case exited(Int32)
        case signalled(Int32)
        /// Stopped by this signal. The child may continue.
        case stopped(Int32)
        /// The child has ended, but other code took its status.
        case unknown
    }

    package init(_ arguments: [[UInt8]], conditions: Conditions) throws(SpawnError) {
        let words = unsafe CStrings(arguments)
        let variables = unsafe CStrings(Self.environment(conditions))
        defer {
            unsafe words.free()
            unsafe variables.free()
        }
        var none = sigset_t()
        unsafe sigemptyset(&none)
        let streams = (conditions.input.number, conditions.output.number, conditions.errors.number)
        var how = unsafe cprocess_start(
            arguments: words.pointers, environment: variables.pointers, descriptors: streams,
            own_session: conditions.family == .ownSession ? 1 : 0, mask: conditions.signals?.blocked ?? none,
            ignored: conditions.signals?.ignored ?? none, defaults: conditions.signals?.defaults ?? none,
            death_signal: conditions.deathSignal ?? 0)
        var id: pid_t = 0
        let status = unsafe cprocess_start(&how, &id)
        guard status == 0 else { throw SpawnError(program: arguments[0], number: status) }
        self.id = id
    }

    /// Starts a program, by default in a session of its own.
    ///
    /// - Parameters:
    ///   - input: The descriptor that becomes its standard input; nil for `/dev/null`. The same applies to the other
    ///     streams.
    package convenience init(
        _ arguments: [String], input: Int32? = nil, output: Int32? = nil, errors: Int32? = nil,
        family: Family = .ownSession
    ) throws(SpawnError) {
        var conditions = Conditions()
        conditions.family = family
        conditions.input = input.map { .descriptor($0) } ?? .null
        conditions.output = output.map { .descriptor($0) } ?? .null
        conditions.errors = errors.map { .descriptor($0) } ?? .null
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
        /// The child has ended.
        case gone
        /// The system does not allow the signal, because the child runs as another user.
        case notPermitted
    }

    package func signal(_ number: Int32) {
        _ = kill(id, number)
    }

    /// Sends a signal to all processes of the child's group that still exist and that this user may signal.
    ///
    /// - Throws: `notPermitted` if this user may signal none of the group; `gone` if none is left.
    package func signalGroup(_ number: Int32) throws(SignalFailure) {
        guard kill(-id, number) != 0 else { return }
        throw errno == EPERM ? .notPermitted : .gone
    }

    /// Whether the group has any process left: the child, another one, or one that has ended and was not waited for.
    package var hasGroup: Bool { kill(-id, 0) == 0 || errno == EPERM }
}

// MARK: - Waiting

extension ChildProcess {
    /// Blocks until the child has ended. Call it once.
    @discardableResult
    package func wait() -> Status {
        var status: Int32 = 0
        while unsafe waitpid(id, &status, 0) < 0 {
            if errno != EINTR { return .unknown }
        }
        return Self.status(status)
    }

    /// Returns the change of the child's status since the last call, without waiting: it ended or was stopped. Nil if
    /// nothing changed.
    package func poll() -> Status? {
        var status: Int32 = 0
        switch unsafe waitpid(id, &status, WNOHANG | WUNTRACED) {
        case id: return Self.status(status)
        case -1 where errno == ECHILD: return .unknown
        default: return nil
        }
    }

    /// Takes the status of all ended children except this one. Such children are orphans that this process inherits
    /// as process 1 or as a subreaper, and children of a program that became this one by `exec`.
    package static func reapOthers(than child: ChildProcess?) {
        // A status can be taken only once. Leave this child's status for ``poll()``, and the children behind it for
        // the next call.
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

    /// An ended child, without taking its status; nil if there is none.
    private static func endedChild() -> pid_t? {
        var info = unsafe siginfo_t()
        guard unsafe waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0 else { return nil }
        let id = unsafe cprocess_child(&info)
        return id == 0 ? nil : id
    }

    /// Decodes the status of `waitpid`, as its C macros do. Swift cannot call those.
    private static func status(_ raw: Int32) -> Status {
        if raw & 0xff == 0x7f { return .stopped((raw >> 8) & 0xff) }
        return raw & 0x7f == 0 ? .exited((raw >> 8) & 0xff) : .signalled(raw & 0x7f)
    }
}

/// An array of C strings that ends with null, as `execve` takes it.
@unsafe
private struct CStrings {
    let pointers: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>
    private let count: Int

    /// - Parameter words: Bytes other than zero. The rest after a zero byte is cut off.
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
