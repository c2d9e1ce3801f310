#if PostgreSQL || MySQL
import RedlockRedis
import CommandSupport
import Redlock
import NodeLinks
import RedlockSQL

/// `redlock init`: creates the tables of nodes that are SQL servers.
enum InitCommand {
    static let subcommand = Subcommand(
        "init", summary: "creates the tables of PostgreSQL and MariaDB nodes",
        options: Nodes.options + [.init("dry-run", "change nothing; print the SQL")],
        notes: """
            The user of the URL must be allowed to create tables. Clients need fewer
            rights: docs/stores.md.
            Redis nodes need no table, and are skipped.
            exit: 0 done, 69 a table was not created, 64 wrong arguments
            example: redlock init --node postgres://admin:secret@db/locks
            """,
        run: { try await run($0) })

    private static func run(_ arguments: Arguments) async throws -> Int32 {
        _ = try arguments.words(atMost: 0)
        let addresses: [NodeAddress]
        do {
            addresses = try NodeAddress.set(of: try Nodes.urls(arguments), tls: try Nodes.tls(arguments).settings)
        } catch let error as NodeAddress.ParseError {
            throw UsageError("\(error)")
        }
        var isComplete = true
        for address in addresses {
            guard let statements = SQLTable.statements(for: address) else {
                Console.say("\(address): \(address.store.name) needs no table")
                continue
            }
            guard !arguments.has("dry-run") else {
                Console.say("-- \(address.databaseDescription), \(address.store.name)\n\(statements)")
                continue
            }
            let outcome = await Task.detached { () -> Result<SQLTable.Outcome, SQLTable.Failure> in
                do throws(SQLTable.Failure) {
                    return .success(try SQLTable.make(at: address))
                } catch {
                    return .failure(error)
                }
            }.value
            switch outcome {
            case .success(.made): Console.say("\(address): the table redlock was created")
            case .success(.found): Console.say("\(address): the table redlock is there already")
            case .failure(let failure):
                isComplete = false
                Console.complain("redlock: \(address): \(failure)")
            }
        }
        return isComplete ? 0 : ExitCode.unavailable
    }
}
#endif
