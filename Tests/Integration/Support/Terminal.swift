import RedlockHost
import RedlockPlatform
import RedlockTestSupport

/// A terminal with a shell in its own session, as for a user who types.
final class Terminal: Sendable {
    private let main: Int32
    private let shell: ChildProcess
    private let hasEnded = Locked(false)

    /// Whether this machine has terminals; a bare chroot has none.
    static let isAvailable: Bool = {
        guard let (main, path) = open() else { return false }
        defer { close(main) }
        let other = unsafe RedlockPlatform.open(path, O_RDWR | O_NOCTTY | O_CLOEXEC)
        if other >= 0 { close(other) }
        return other >= 0
    }()

    /// Opens a new terminal, and returns this end of it and the path of the other end. Uses the kernel's calls, because
    /// the Glibc module lacks those of POSIX.
    private static func open() -> (main: Int32, path: String)? {
        let (unlock, number): (UInt, UInt) = (0x4004_5431, 0x8004_5430)
        let main = unsafe RedlockPlatform.open("/dev/ptmx", O_RDWR | O_NOCTTY | O_CLOEXEC)
        var (isLocked, name): (Int32, UInt32) = (0, 0)
        guard main >= 0, unsafe ioctl(main, unlock, &isLocked) == 0, unsafe ioctl(main, number, &name) == 0 else {
            close(main)
            return nil
        }
        return (main, "/dev/pts/\(name)")
    }

    struct NotAvailable: Error {}

    /// Runs a script in the foreground of the terminal, in a shell without job control.
    init(running script: String, with shell: String = "bash") throws {
        guard let (main, path) = Self.open() else { throw NotAvailable() }
        self.main = main
        // A session leader that opens a terminal gets it as its controlling terminal.
        self.shell = try ChildProcess([
            "sh", "-c", #"exec <"$1" >"$1" 2>&1; shift; exec env --default-signal "$@""#, "sh", path, shell, "-c",
            script,
        ])
    }

    /// Collect every child that has ended: the exit tests of the testing library wait for any child, and would get this
    /// one forever.
    deinit {
        if !hasEnded.withLock({ $0 }) {
            shell.signal(SIGKILL)
            shell.wait()
        }
        close(main)
    }

    func type(_ text: String) {
        _ = unsafe write(main, text, text.utf8.count)
    }

    /// Reads the output until the condition is true, or until all writers have gone.
    func read(until isEnd: @escaping @Sendable (String) -> Bool) async -> String {
        await onOwnThread { [main] in
            var bytes: [UInt8] = []
            var buffer = [UInt8](repeating: 0, count: 4_096)
            while !isEnd(String(decoding: bytes, as: UTF8.self)) {
                let count = unsafe RedlockPlatform.read(main, &buffer, buffer.count)
                guard count > 0 else { break }
                bytes += buffer[..<count]
            }
            return String(decoding: bytes, as: UTF8.self)
        }
    }

    /// How the shell ended.
    func status() async -> ChildProcess.Status {
        await onOwnThread {
            let status = self.shell.wait()
            self.hasEnded.withLock { $0 = true }
            return status
        }
    }
}

func quoted(_ word: String) -> String {
    "'" + word.split(separator: "'", omittingEmptySubsequences: false).joined(separator: "'\\''") + "'"
}
