import Redlock
import RedlockAdmin
import RedlockCommandSupport
import RedlockJSON
import RedlockJobs
import RedlockPlatform
import RedlockText

/// Prints events to standard error, one per line, as text or as JSON.
struct EventLog: Sendable {
    enum Format: Sendable {
        /// Prints only warnings and errors.
        case quiet
        case text
        case json
    }

    /// The delay before the one-time message that tells the user what the program is waiting for.
    static let noticeDelay = Duration.seconds(3)

    private struct Wait {
        /// Incremented whenever a wait for the lock ends. The delayed "waiting" message checks this counter, and is not
        /// printed if its wait has already ended.
        var generation = 0
        /// The outer `redlock run` that holds the same lock. Reset to nil once the deadlock warning has been printed.
        var parent: HeldLocks.Holder?
        var notice: WaitNotice
    }

    let format: Format
    private let wait: Locked<Wait>
    /// Whether the most recent lock was lost. If so, a failure to release that lock is not worth a warning.
    private let isLost = Locked(false)
    /// Identifies the most recently printed job failure by its lease ID, to avoid printing the same failure twice.
    private let lastFailure = Locked<String?>(nil)
    /// The attempt of another process that was last named as the reason for waiting.
    private let lastAwaited = Locked<JobStatus.Attempt?>(nil)
    private let renewals = Locked(RenewalNotice())
    /// Whether the terminal's last line shows the time that is left of a quarantine.
    private let hasCountdown = Locked(false)

    /// Creates a log. Pass `isEndless` if the program waits for the lock indefinitely (`--forever`).
    init(format: Format, isEndless: Bool = false) {
        self.format = format
        wait = Locked(Wait(notice: WaitNotice(isEndless: isEndless)))
    }

    /// Creates a client, and subscribes this log to the client's events.
    func client(of nodes: Redlock.NodeList, configuration: Redlock.Configuration) throws -> Redlock {
        // Queue the output, so that a slow reader of standard error cannot block a thread that maintains a lock.
        try Console.queueErrors(droppedLine: { droppedLine($0) })
        let redlock = try Redlock(nodes: nodes, configuration: configuration)
        started(redlock)
        // Add the observer only now, so that the "started" line is printed first. No event is lost, because the client
        // buffers its early events.
        redlock.observe { log($0) }
        return redlock
    }

    /// Prints an event. Must not block, because it runs on the client's event loop.
    func log(_ event: Redlock.Event) {
        if hasCountdown.withLock({ exchange(&$0, with: false) }) { Console.endProgress() }
        if event.kind == .retry { warnIfHeldByParent(event) }
        if event.kind == .acquired || event.kind == .refused { wait.withLock { $0.generation += 1 } }
        if let text = wait.withLock({ $0.notice.line(after: event, at: .now) }), let resource = event.resource {
            waiting(for: resource, reason: text)
        }
        switch format {
        case .quiet:
            logWarning(event)
            showCountdown()
        case .text:
            // Skip individual votes and all attempts after the first, which would flood the output during a long wait.
            let isRepetition = event.attempt != 1 && (event.kind == .attempt || event.kind == .retry)
            if event.kind != .vote, !isRepetition { Console.complain("redlock: \(event)") }
        case .json:
            var object = JSON(event: event.kind.rawValue)
            object.add("resource", value: event.resource?.jsonText)
            object.add("node", value: event.node)
            object.add("run", value: event.run)
            if event.run != nil { object.add("code", value: event.code?.rawValue) }
            object.add("lease", value: event.lease)
            object.add("position", value: event.position)
            object.add("attempt", value: event.attempt)
            object.add("run_attempt", value: event.runAttempt)
            object.add("fencing_token", value: event.fencingToken)
            object.add("proposed_fencing_token", value: event.proposedFencingToken)
            object.add("expires_in_us", value: event.expiresIn?.microseconds)
            object.add("retry_in_us", value: event.retryIn?.microseconds)
            object.add("quarantine_ends_in_us", value: event.quarantineEndsIn?.microseconds)
            object.add("waited_us", value: event.waited?.microseconds)
            object.add("held_us", value: event.held?.microseconds)
            object.add("pause_us", value: event.pause?.microseconds)
            object.add("reason", value: event.reason)
            if !event.votes.isEmpty { object.add("votes", values: event.votes.map(\.json)) }
            Console.complain(object.text)
        }
    }

    /// Shows the time that is left of a quarantine, if this process is in the foreground of a terminal.
    private func showCountdown() {
        guard Console.errorsAreWatched, let left = wait.withLock({ $0.notice.quarantineLeft }),
            tcgetpgrp(STDERR_FILENO) == getpgrp()
        else { return }
        hasCountdown.withLock { $0 = true }
        Console.progress("redlock: the quarantine ends in \(Int((left / .seconds(1)).rounded(.up))) s")
    }

    /// Prints an event only if it deserves a warning. The quiet format uses this method.
    private func logWarning(_ event: Redlock.Event) {
        if let line = renewals.withLock({ $0.line(after: event, at: .now) }) { Console.complain("redlock: \(line)") }
        let reason = event.reason ?? ""
        switch event.kind {
        case .acquired, .lost: isLost.withLock { $0 = event.kind == .lost }
        case .releaseFailed where !isLost.withLock({ $0 }):
            Console.complain(
                "redlock: lock '\(event.resource ?? "")' may stay held until its TTL expires: \(reason)")
        case .sameServer, .nodeEvicts, .nodeUnverified, .credentialsFailed:
            // These events mean that the deployment is misconfigured, and less safe than it seems.
            if let node = event.node { Console.complain("redlock: \(node): \(reason)") }
        case .runFailed:
            // Print each failure only once. If the nodes could not store a failure, the lock's next holder reports that
            // failure again. The next holder may be this same process.
            guard lastFailure.withLock({ exchange(&$0, with: event.lease) }) != event.lease else { return }
            let end = event.code == .attemptsExhausted ? "; no attempts left" : ""
            let attempt = "attempt \(event.runAttempt ?? 1) of run '\((event.run ?? "").excerpt())'"
            Console.complain(
                "redlock: \(attempt)\(reason == RunAttempt.unknownOutcome ? "" : " failed"): \(reason)\(end)")
        case .runDelayed:
            Console.complain(
                "redlock: the previous attempt failed; retrying in \(LockStatus.seconds(event.retryIn ?? .zero))")
        case .runSkipped: Console.complain("redlock: skipped run \(event.run ?? ""): \(reason)")
        case .minimumHoldLost: Console.complain("redlock: lock '\(event.resource ?? "")': \(reason)")
        case .noProgress: Console.complain("redlock: \(reason)")
        default: break
        }
    }

    private func log(_ event: String, _ members: (inout JSON) -> Void) {
        var object = JSON(event: event)
        members(&object)
        Console.complain(object.text)
    }

    /// Prints an event only with `--verbose` or `--json`.
    private func note(_ text: String, event: String, _ members: (inout JSON) -> Void) {
        switch format {
        case .quiet: break
        case .text: Console.complain("redlock: \(text)")
        case .json: log(event, members)
        }
    }
}

// MARK: - The command's own events

extension EventLog {
    /// Prints the first line of verbose output: the parsed node list and the quorum.
    private func started(_ redlock: Redlock) {
        let nodes = redlock.nodes.count.counting("node")
        note("\(nodes), quorum \(redlock.quorum): \(redlock.nodes.joined(separator: ", "))", event: "started") {
            $0.add("nodes", values: redlock.nodes)
            $0.add("quorum", value: redlock.quorum)
        }
    }

    /// Schedules the message that explains a long wait for the lock. Must be called before any request is sent to the
    /// nodes.
    ///
    /// - Parameter parent: An ancestor `redlock run` process that already holds this lock, if any.
    @MainThread
    func beginWait(for resource: Resource, on redlock: Redlock, heldByParent parent: HeldLocks.Holder?) {
        wait.withLock { $0.parent = parent }
        guard parent == nil else { return }
        let generation = wait.withLock { $0.generation }
        MainThread.start {
            await MainThread.sleep(until: .now + Self.noticeDelay)
            let text = wait.withLock {
                $0.generation == generation ? $0.notice.reminder(isWatched: Console.errorsAreWatched, at: .now) : nil
            }
            guard let text else { return }
            let holder = wait.withLock { $0.notice.isBehindHolder } ? await redlock.holder(of: resource) : nil
            guard wait.withLock({ $0.generation == generation }) else { return }
            waiting(for: holder?.resource ?? resource, reason: holder.map { "it is held by \($0.name)" } ?? text)
        }
    }

    /// Says, once for each attempt, that this process is waiting for another one's attempt at the same run.
    func waiting(for job: Resource, behind attempt: JobStatus.Attempt) {
        if lastAwaited.withLock({ exchange(&$0, with: attempt) }) != attempt { waiting(for: job, reason: "\(attempt)") }
    }

    private func waiting(for resource: Resource, reason: String) {
        warning("waiting for '\(resource)': \(reason)", event: "waiting")
    }

    /// Warns about late renewals until the task is cancelled. Only the quiet format needs this warning, because the
    /// other formats print the `nodeStalled` event.
    @MainThread
    func watchRenewals(ttl: Duration, maximumHold: Duration?) async {
        let start = ContinuousClock.now
        while format == .quiet, !Task.isCancelled {
            // Renewals stop on purpose one TTL before the `--max-hold` limit. Do not report them as late.
            if let maximumHold, .now - start >= maximumHold - ttl { return }
            if let line = renewals.withLock({ $0.lineIfOverdue(ttl: ttl, at: .now) }) {
                Console.complain("redlock: \(line)")
            }
            await MainThread.sleep(until: .now + min(ttl / 10, .seconds(1)))
        }
    }

    /// Prints why `redlock` is still waiting for its child process or other descendants, and lists them.
    func waiting(_ delay: Supervisor.Delay, members: [ProcessEntry], signalsAll: Bool) {
        let names = members.filter { !$0.hasEnded }.map { "\($0)" + ($0.isStopped ? " stopped" : "") }
        let list = names.isEmpty ? "" : ": \(names.joined(separator: ", ").excerpt(120))"
        let descendants =
            "the command has ended; waiting for its descendants"
            + (names.isEmpty ? ", which redlock cannot see here" : list)
        let advice =
            signalsAll
            ? ""
            : ". Workers may be finishing their tasks. Use --signal-all only if a shell script does not forward the signal"
        let message =
            switch delay {
            case .commandStopping: "waiting for the command to stop\(list)\(advice)"
            case .descendantsWorking:
                "\(descendants). The lock is held until they exit, unless you use --release-at-exit"
            case .descendantsStopping: descendants + advice
            case .gracePeriod: "waiting for these processes to stop\(list)"
            }
        warning(message, event: "waitingForDescendants")
    }

    func stopping(daemons: [ProcessEntry]) {
        let names = daemons.filter { !$0.hasEnded }.map(\.description).joined(separator: ", ")
        warning("stopping the daemons that the command has left: \(names.excerpt(120))", event: "stoppingDaemons")
    }

    /// Says why the completion of the command is not recorded yet, and what ends the wait.
    func waitingToRecord(votes: [NodeVote]) {
        let isFull = votes.contains { $0.detail?.hasPrefix("OOM") == true }
        let cure = isFull ? "Redis is out of memory: free some, or raise maxmemory. " : ""
        warning(
            "the command has ended; waiting for the nodes to record its completion\(votes.failuresText). \(cure)"
                + "Until then, the job counts as running. SIGTERM ends this wait, and it may then run again",
            event: "waiting")
    }

    /// Returns advice for the user on how to fix an error; empty if there is none.
    func hint(for code: RedlockError.Code) -> String {
        switch code {
        case .heldByAnother: "`--wait TIME` waits longer; `redlock status NAME` shows the details"
        case .unavailable, .accessDenied: "run `redlock doctor` to diagnose the nodes"
        case .expired:
            "the nodes respond too slowly for this lock; use a longer --ttl or closer nodes, or allow slower attempts with --quarantine 66s in all clients"
        default: ""
        }
    }

    private func warnIfHeldByParent(_ event: Redlock.Event) {
        let parent = wait.withLock { wait in
            let isHeld = event.votes.contains { $0.kind == .heldByAnother }
            return isHeld ? wait.parent.take() : nil
        }
        if let parent, let resource = event.resource {
            warning("waiting for '\(resource)': \(parent.hint)", event: "heldByParent")
        }
    }

    func commandStarted(_ process: Int32) {
        note("command started, process \(process)", event: "commandStarted") { $0.add("process", value: process) }
    }

    func commandEnded(exitCode: Int32) {
        note("command ended, exit code \(exitCode)", event: "commandEnded") { $0.add("exit_code", value: exitCode) }
    }

    /// Reports that another process has completed the run, or is working on it. This is normal, so the quiet format
    /// prints nothing by default: cron would mail any output.
    ///
    /// - Parameter isUnexpected: Whether to print the message in the quiet format too.
    func leftToOthers(_ run: ScheduledRun, of job: Resource, isDone: Bool, isUnexpected: Bool = false) {
        let state = isDone ? "is already done; use --rerun to run it again" : "is running in another process"
        let text = "run '\(run.name.printable)' of '\(job)' \(state)"
        if isUnexpected, format == .quiet { Console.complain("redlock: \(text)") }
        note(text, event: isDone ? "alreadyDone" : "alreadyRunning") {
            $0.add("resource", value: job.jsonText)
            $0.add("run", value: run.name)
        }
    }

    func givingUp(_ run: ScheduledRun, reason: String) {
        warning("giving up on run '\(run.name.printable)': \(reason)", event: "givesUp")
    }

    /// Prints a warning in all formats.
    func warning(_ message: String, event: String) {
        guard format == .json else {
            return Console.complain("\(Console.styled("redlock:", style: .warning, on: .errors)) \(message)")
        }
        log(event) { $0.add("message", value: message) }
    }

    /// Prints the error that ends the program, with a hint on what to do. No output follows, even with `--json`.
    func failure(_ message: String, code: String, hint: String = "") {
        guard format == .json else {
            let line = "\(Console.styled("redlock:", style: .bad, on: .errors)) \(message)"
            return Console.complain(hint.isEmpty ? line : "\(line)\n  \(hint)", isLast: true)
        }
        var object = JSON(event: "failed")
        object.add("code", value: code)
        object.add("message", value: message)
        if !hint.isEmpty { object.add("hint", value: hint) }
        Console.complain(object.text, isLast: true)
    }

    /// Returns the warning "N lines were dropped". The log drops lines if standard error is read too slowly.
    func droppedLine(_ count: Int) -> String {
        guard format == .json else {
            return
                "redlock: \(count) \(count == 1 ? "line was" : "lines were") dropped: standard error was not being read"
        }
        var object = JSON(event: "linesDropped")
        object.add("count", value: count)
        return object.text
    }
}

extension Resource {
    /// The resource name for JSON output. A name in valid UTF-8 is used as is. Any other name is replaced by its
    /// `description`, because JSON cannot represent arbitrary bytes.
    var jsonText: String {
        all.map { String(validating: $0.bytes, as: UTF8.self) ?? $0.description }.joined(separator: ", ")
    }
}

extension NodeVote {
    fileprivate var json: JSON {
        var object = JSON()
        object.add("node", value: node)
        object.add("vote", value: kind.rawValue)
        object.add("detail", value: detail)
        object.add("quarantine_ends_in_us", value: quarantineEndsIn?.microseconds)
        return object
    }
}

extension Duration {
    var microseconds: Int {
        let (seconds, attoseconds) = components
        return Int(seconds) * 1_000_000 + Int(attoseconds / 1_000_000_000_000)
    }
}
