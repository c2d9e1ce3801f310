import RedlockPlatform
import Synchronization

/// Tracks whether the program has received SIGINT (Ctrl-C), SIGTERM or SIGHUP. On a second signal, the program exits
/// immediately.
enum Interruption {
    private static let count = Atomic<Int>(0)

    static var isWanted: Bool { count.load(ordering: .relaxed) > 0 }

    static func watch() {
        for number in [SIGINT, SIGTERM, SIGHUP] {
            _ = signal(number) { number in
                // The reaper ends the servers that this process started.
                if Interruption.count.add(1, ordering: .relaxed).oldValue > 0 { _exit(128 + number) }
            }
        }
        // If a reader of our output is gone, only that write fails.
        _ = signal(SIGPIPE, SIG_IGN)
    }
}
