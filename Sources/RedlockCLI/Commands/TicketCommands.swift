import Redlock
import RedlockCommandSupport
import RedlockCore
import RedlockPlatform
import RedlockSettings
import RedlockText

/// `redlock acquire`, `redlock extend` and `redlock release`: locking for scripts whose steps are separate processes.
/// The steps pass the lease to each other as a string, the ticket.
enum TicketCommands {
    static let acquire = Subcommand(
        "acquire", operands: "RESOURCE", summary: "acquires a lock for later steps, and prints its ticket",
        options: [
            Option("fencing", help: "add a fencing token to the ticket (`cut -d. -f4`)"),
            // This option ignores REDLOCK_TTL, which is usually short because it is meant for automatically renewed
            // locks. `redlock acquire` does not renew, so its lock could expire in the middle of a script's step.
            Option("ttl", value: .text("TIME"), help: "how long the lock lasts (1h)"),
        ] + options(["wait", "nonblock", "conflict-exit-code"]),
        notes: """
            The lock is not renewed, and stays held for its ttl if the script dies.
            If a step outlasts the ttl, another client can acquire the lock. Prefer `run`.
            A ttl that outlasts the quarantine (above 30s by default) needs nodes that
            keep the key on disk and do not evict it.
            exit: as `redlock run`; 74 if the ticket cannot be written. example:
              ticket=$(redlock acquire deploy) || exit
              trap 'redlock release "$ticket" || exit $?' EXIT
              trap 'exit 1' HUP INT TERM
              ./deploy
            """,
        run: { try await acquire($0) })

    static let extend = Subcommand(
        "extend", operands: "TICKET", summary: "extends a ticket's lock to a full ttl from now",
        options: options([]),
        notes: """
            \(ticketNote)
            exit: 0 done, 64 wrong arguments, 69 too few nodes answer, 76 the lock had
              expired: another client may have acquired it
            """,
        run: { try await extend($0) })

    static let release = Subcommand(
        "release", operands: "TICKET", summary: "releases a ticket's lock", options: options([]),
        notes: """
            \(ticketNote)
            exit: 0 released, 64 wrong arguments, 69 too few nodes answer, 76 the lock had
              expired: another client may have acquired it
            """,
        run: { try await release($0) })

    /// The default TTL of a ticket. Tickets are not renewed automatically, so the TTL must cover a whole deployment
    /// step.
    private static let defaultTTL = Duration.seconds(3_600)
    /// The default connect timeout of `extend` and `release`. These subcommands do not retry a failed connection, so
    /// the timeout must be long enough for a server that is briefly unresponsive.
    private static let connectTimeout = Duration.seconds(5)
    private static let ticketNote = """
        TICKET is the output of `redlock acquire`, or - to read it from standard input.
        For this subcommand, --connect-timeout defaults to \(connectTimeout.argument).
        """

    /// Returns the options of `redlock run` that are named in `others`, followed by the options common to all clients.
    static func options(_ others: [String]) -> [Option] {
        RunOptions.options.filter { others.contains($0.name) }.under("") + [ClientOptions.holder]
            + ClientOptions.options
    }

    // MARK: - Running

    @MainThread
    private static func acquire(_ arguments: Arguments) async throws -> Int32 {
        guard let name = arguments.operands.first, arguments.operands.count == 1 else {
            throw UsageError("expected one resource: redlock acquire RESOURCE")
        }
        var configuration = try ClientOptions.configuration(arguments)
        configuration.fencing = arguments.has("fencing")
        let ttl = arguments.has("ttl") ? configuration.ttl : defaultTTL
        let wait = try ClientOptions.wait(arguments, ttl: ttl)
        let conflict = Int32(
            try arguments.number("conflict-exit-code", 0...255, otherwise: Int(ExitCode.heldByAnother)))
        return try await using(arguments, configuration: configuration, conflict: conflict) { redlock, log in
            try await Acquisition(redlock, log: log).run(Resource(bytes: name), ttl: ttl, wait: wait)
        }
    }

    @MainThread
    private static func extend(_ arguments: Arguments) async throws -> Int32 {
        try await withTicket(arguments) { redlock, ticket in
            try await redlock.extend(ticket)
            do throws(RedlockError) {
                try await TicketCheck(ticket.resource, ttl: ticket.ttl, of: redlock)?.waitUntilKept(ticket)
            } catch {
                // The ticket exists already, and a refusal would not make it safer.
                Console.complain("redlock: the lock was extended, but \(error.message)")
            }
        }
    }

    @MainThread
    private static func release(_ arguments: Arguments) async throws -> Int32 {
        try await withTicket(arguments) { redlock, ticket in
            if try await redlock.release(ticket) { return }
            throw RedlockError(
                .lost,
                "the ticket's lease is no longer held: it expired, was released, or was lost by the nodes",
                resource: ticket.resource)
        }
    }

    /// Parses the ticket and runs `body` with a client for it. Warns if the key prefix or the node list differs from
    /// the one that the ticket was issued with.
    @MainThread
    private static func withTicket(
        _ arguments: Arguments, _ body: (Redlock, LeaseTicket) async throws -> Void
    ) async throws -> Int32 {
        guard let word = arguments.operands.first, arguments.operands.count == 1 else {
            throw UsageError("expected one ticket from `redlock acquire`, or - for standard input")
        }
        let given = word == [UInt8(ascii: "-")] ? await StandardLine.read() : word
        let text: String
        do { text = SettingText(Array(try given.savedText()), source: "the ticket").text } catch {
            throw UsageError("the ticket \(error)")
        }
        // The error message omits the input, because anyone who has a ticket can release the lock.
        guard let ticket = LeaseTicket(text) else {
            throw UsageError("invalid ticket; expected the output of `redlock acquire`")
        }
        var configuration = try ClientOptions.configuration(arguments)
        if !arguments.has("connect-timeout") { configuration.connectTimeout = connectTimeout }
        let prefix = ticket.keyPrefix
        if prefix != configuration.keyPrefixBytes {
            Console.complain("redlock: the ticket was issued with --key-prefix \(prefix.shellWord); using that prefix")
            configuration.keyPrefixBytes = prefix
        }
        return try await using(arguments, configuration: configuration) { redlock, _ in
            if redlock.hasOtherNodes(than: ticket) {
                Console.complain(
                    "redlock: the ticket was issued with a different node list, or different names for the same nodes")
            }
            try await body(redlock, ticket)
            return 0
        }
    }

    /// Runs `body` with a new client, and then shuts the client down. Prints a `RedlockError` and converts it to an
    /// exit code.
    ///
    /// - Parameter conflict: The exit code if another client holds the lock; nil for a subcommand that does not wait
    ///   for a lock.
    @MainThread
    static func using(
        _ arguments: Arguments, configuration: Redlock.Configuration, conflict: Int32? = nil,
        _ body: (Redlock, EventLog) async throws -> Int32
    ) async throws -> Int32 {
        let log = EventLog(format: .quiet)
        do {
            let redlock = try log.client(of: try NodeOptions.list(arguments), configuration: configuration)
            return try await redlock.shuttingDown { try await body(redlock, log) }
        } catch let error as RedlockError {
            guard error.code != .invalidArgument else { throw UsageError(error.message) }
            log.failure(
                error.description, code: error.code.rawValue,
                hint: error.code == .unavailable && conflict != nil ? log.hint(for: error.code) : "")
            return switch error.code {
            case .heldByAnother: conflict ?? ExitCode.heldByAnother
            case .unavailable, .expired, .accessDenied: ExitCode.unavailable
            case .lost, .released, .notExtended: ExitCode.lost
            default: ExitCode.system
            }
        }
    }
}

/// Reads lines from standard input. Avoids `readLine`, because a pending call to it would block `exit`.
enum StandardLine {
    /// Room for the longest ticket. The rest of a longer line is not read.
    private static let limitBytes = 4_096

    /// Returns the next line, without the newline. The read runs on another thread, so that signals can still terminate
    /// the program.
    static func read() async -> [UInt8] { await Task.detached { readLineBlocking() }.value }

    private static func readLineBlocking() -> [UInt8] {
        var byte: UInt8 = 0
        var line: [UInt8] = []
        while line.count < limitBytes, unsafe RedlockPlatform.read(STDIN_FILENO, &byte, 1) == 1, byte != 0x0a {
            line.append(byte)
        }
        return line
    }
}
