import Redlock
import RedlockCommandSupport
import RedlockPlatform

/// Implements `redlock acquire`. On success, prints a ticket: a string with which a later process can extend or release
/// the lock. On failure, leaves no lock behind.
@MainThread
final class Acquisition {
    /// The polling interval while standard output is a full pipe and cannot be written to.
    private static let interval = Duration.milliseconds(20)

    private let redlock: Redlock
    private let log: EventLog
    private var signal: ReceivedSignal?
    /// Whether the ticket has been written. From then on, the program succeeds even if it receives a signal.
    private var isWritten = false

    init(_ redlock: Redlock, log: EventLog) {
        self.redlock = redlock
        self.log = log
    }

    /// Acquires the lock, prints the ticket, and returns the exit code.
    func run(_ resource: Resource, ttl: Duration, wait: Duration) async throws -> Int32 {
        guard !ProcessStart.lacksOutput else { return fail("standard output is closed") }
        do {
            return try await untilSignal { try await self.acquire(resource, ttl: ttl, wait: wait) }
        } catch {
            throw await redlock.namingHolder(in: error)
        }
    }

    /// Runs `body`, which waits for a lock. If a signal arrives, cancels `body` and shuts the client down, so that no
    /// key is left on the nodes. The program then terminates itself with the same signal.
    func untilSignal(_ body: @escaping @MainThread @Sendable () async throws -> Int32) async throws -> Int32 {
        let work = MainThread.start { try await body() }
        MainLoop.shared.handleSignals { signal in
            if signal.number == SIGTSTP { _ = ProcessStart.stop(withGroup: false) }
            guard signal.number != SIGTSTP, !ProcessStart.notices.contains(signal.number) else { return }
            self.signal = signal
            if signal.isKey, !self.isWritten { TerminalKey(number: signal.number, missedThisGroup: false).keep() }
            work.cancel()
        }
        do {
            return try await work.value
        } catch {
            guard let signal else { throw error }
            await redlock.shutdown()
            Ending.end(.signal(signal.number))
        }
    }

    private func acquire(_ resource: Resource, ttl: Duration, wait: Duration) async throws -> Int32 {
        log.beginWait(for: resource, on: redlock, heldByParent: nil)
        let check = TicketCheck(resource, ttl: ttl, of: redlock)
        try await check?.checkConfiguration()
        let lease = try await redlock.acquire(resource, ttl: ttl, waitingUpTo: wait, autoRenew: false)
        await lease.waitForSlowerNodes()
        do {
            try await check?.waitUntilKept(lease)
        } catch {
            await lease.release()
            throw error
        }
        if let problem = await write(lease) {
            await lease.release()
            try Task.checkCancellation()
            return fail(problem)
        }
        isWritten = true
        _ = try await lease.detachWithoutExtension()
        return 0
    }

    /// Writes the ticket to standard output, unless the lease expires or a signal arrives first. Returns nil on
    /// success, or the reason for the failure.
    private func write(_ lease: Lease) async -> String? {
        var rest = [UInt8]("\(LeaseTicket(lease))\n".utf8)[...]
        while !rest.isEmpty {
            MainLoop.shared.takePendingSignals()
            guard signal == nil, lease.isValid else { return "the lease is no longer valid" }
            // Poll first, so that the write cannot block: a writable pipe has room for a whole ticket.
            var entry = pollfd(fd: STDOUT_FILENO, events: Int16(POLLOUT), revents: 0)
            guard unsafe poll(&entry, 1, 0) == 1 else {
                await MainThread.sleep(until: .now + Self.interval)
                continue
            }
            let count = unsafe rest.withUnsafeBytes {
                unsafe RedlockPlatform.write(STDOUT_FILENO, $0.baseAddress, $0.count)
            }
            guard count > 0 || errno == EAGAIN else { return describeError(errno) }
            rest = rest.dropFirst(max(count, 0))
        }
        return nil
    }

    private func fail(_ problem: String) -> Int32 {
        log.failure("could not write the ticket: \(problem); the lock is not held", code: "outputFailed")
        return ExitCode.outputFailed
    }
}
