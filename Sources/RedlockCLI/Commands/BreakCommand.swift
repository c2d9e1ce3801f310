import Redlock
import RedlockAdmin
import RedlockCommandSupport
import RedlockPlatform

/// `redlock break`: takes a lock away from a holder that does not release it.
enum BreakCommand {
    static let subcommand = Subcommand(
        "break", operands: "RESOURCE...", summary: "deletes a lock, even if its holder is still running",
        options: ReadOnlyClient.options + [
            .init("owner", value: .text("ID"), help: "the owner ID that `redlock status` prints; required"),
            .init("if-holder", value: .text("TEXT"), help: "delete only if the holder's name contains TEXT"),
            .init("yes", short: "y", help: "do not ask for confirmation"),
        ],
        notes: """
            If possible, stop the holder instead. A running holder notices the deletion
            only at its next renewal, and may overlap with the next holder until then.
            Only the lease with this owner ID is deleted, never a later one. This also
            works for a reader, a permit or a minimum hold.
            exit: 0 done, 1 no key has this owner ID, 64 wrong arguments, 69 not enough
              nodes answer, 75 --if-holder does not match
            """,
        run: { try await run($0) })

    @MainThread
    private static func run(_ arguments: Arguments) async throws -> Int32 {
        guard !arguments.operands.isEmpty else {
            throw UsageError("the resource is missing: redlock break RESOURCE --owner ID")
        }
        guard let ownerID = arguments.value("owner") else {
            throw UsageError("--owner is required; `redlock status` prints it")
        }
        guard arguments.value("if-holder")?.isEmpty != true else {
            throw UsageError("--if-holder is empty; specify part of the holder's name")
        }
        let resource = Resource(all: arguments.operands.map { Resource(bytes: $0) })
        return try await ReadOnlyClient.using(arguments) { readOnlyClient in
            let redlock = readOnlyClient.redlock
            let before = try await redlock.statuses(of: resource.all).filter {
                $0.nodes.contains { $0.owners.has(ownerID) }
            }
            let needsConfirmation = !arguments.has("yes") && isatty(STDIN_FILENO) == 1 && isatty(STDERR_FILENO) == 1
            if needsConfirmation, !before.isEmpty {
                Console.complain("\(before.lines)\nThe holder may keep working for up to 5 s. Break the lock? [y/N]")
                guard await isConfirmed() else {
                    Console.complain("nothing was changed")
                    return ExitCode.free
                }
            }
            let deleted: Int
            do throws(RedlockError) {
                deleted = try await redlock.breakLock(
                    resource, ownerID: ownerID, ifHolder: arguments.value("if-holder"))
            } catch {
                guard error.code == .heldByAnother else { throw error }
                Console.complain("redlock break: \(error.message); nothing was changed")
                return ExitCode.heldByAnother
            }
            let after = try await redlock.statuses(of: resource.all)
            // Check whether the lock is really gone, because a reachable node may have rejected the deletion.
            let isStillHeld = after.contains { $0.holders.has(ownerID) }
            if deleted > 0 || isStillHeld {
                Console.say("deleted on \(deleted) of \(redlock.nodes.count) nodes. Now \(after.lines)")
            } else {
                Console.say("no responding node has a key with this owner ID; \(after.lines)")
            }
            if isStillHeld {
                Console.complain("redlock break: too few nodes deleted the key; run `redlock doctor` for details")
                return ExitCode.unavailable
            }
            if after.contains(where: { $0.state == .unclear }) { return ExitCode.unavailable }
            return deleted > 0 ? 0 : ExitCode.free
        }
    }

    private static func isConfirmed() async -> Bool {
        let answer = String(decoding: await StandardLine.read(), as: UTF8.self)
        return ["y", "yes"].contains(answer.lowercased())
    }
}

extension [LockStatus] {
    fileprivate var lines: String { map { "\($0)." }.joined(separator: "\n") }
}

extension [LockStatus.Owner] {
    fileprivate func has(_ ownerID: String) -> Bool { contains { !$0.isForeign && $0.id.hasPrefix(ownerID) } }
}
