import Redlock
import RedlockAdmin
import RedlockCommandSupport

/// `redlock hand-over`: asks a leader to step down.
enum HandOverCommand {
    static let subcommand = Subcommand(
        "hand-over", operands: "RESOURCE", summary: "asks a leader to step down for the next candidate",
        options: TicketCommands.options(["wait", "nonblock"]),
        notes: """
            A leader is `redlock run --forever` with one exclusive lock, or `lead` of the
            library. It ends its work before the next begins. Others do not step down.
            exit: 0 the lock was free, or released, 64 wrong arguments, 69 too few nodes
              answer, 75 the holder has not released it within --wait
            """,
        run: { try await run($0) })

    @MainThread
    private static func run(_ arguments: Arguments) async throws -> Int32 {
        guard let name = arguments.operands.first, arguments.operands.count == 1 else {
            throw UsageError("name one resource: redlock hand-over RESOURCE")
        }
        let resource = Resource(bytes: name)
        let wait = try ClientOptions.wait(arguments, ttl: Redlock.defaultTTL)
        guard wait > .zero else { throw UsageError("a leader needs time to step down: --wait must be more than 0s") }
        let configuration = try ClientOptions.configuration(arguments)
        return try await TicketCommands.using(arguments, configuration: configuration, conflict: ExitCode.heldByAnother)
        {
            redlock, log in
            try await Acquisition(redlock, log: log).untilSignal {
                try await redlock.handOver(resource, waitingUpTo: wait)
                return 0
            }
        }
    }
}
