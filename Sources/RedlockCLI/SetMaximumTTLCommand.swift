import Redlock
import RedlockCommandSupport
import RedlockCore
import RedlockIO
import RedlockRedis

/// `redlock admin set-max-ttl`: changes the maximum TTL in the nodes' records. Clients raise it by themselves, and never lower it.
enum SetMaximumTTLCommand {
    static let subcommand = Subcommand(
        "set-max-ttl", summary: "changes the maximum TTL that the nodes have recorded",
        options: RecordEditor.options + [.init("max-ttl", .text("TIME"), "the new maximum TTL (15s)")],
        notes: """
            To lower it, first give all clients the new --max-ttl, and let older locks end.
            exit: 0 done, 69 a node was not changed, 64 wrong arguments
            example: redlock admin set-max-ttl --max-ttl 10s --node redis://a
            """,
        run: { try await run($0) })

    private static func run(_ arguments: Arguments) async throws -> Int32 {
        _ = try arguments.words(atMost: 0)
        let (addresses, keySpaces) = (try RecordEditor.addresses(arguments), try NodeOptions.keySpaces(arguments))
        let ttl = try ClientOptions.ttlLimits(arguments).upperBound
        let changed = await Task.detached {
            addresses.count { address in
                address.reportingFailure { try set(ttl, at: address, keySpaces) } != nil
            }
        }.value
        return changed == addresses.count ? 0 : ExitCode.unavailable
    }

    private static func set(_ ttl: Duration, at address: NodeAddress, _ keySpaces: [KeySpace]) throws {
        let editors = try RecordEditor.all(of: address, keySpaces, for: .reading)
        guard editors.contains(where: { $0.record != nil }) else {
            return Console.say("\(address): it has recorded none")
        }
        for editor in editors {
            guard var record = editor.record else { continue }
            record.maximumTTL = Nanoseconds(ttl)
            try editor.replace(by: record)
        }
        Console.say("\(address): the maximum TTL is \(ttl.argument)")
    }
}
