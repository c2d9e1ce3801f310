import RedlockCore
import RedlockIO
import RedlockTestSupport
import Testing

@testable import RedlockSQL

@Suite("The link to a SQL node", .throttled(.computation))
struct SQLLinkTests {
    /// A server that ends each transaction before the call returns.
    private final class FastConnection: SQLConnection {
        let handler: (SQLEvent) -> Void
        var transactions: [[SQLStatement]] = []
        var isClosed = false
        let canListen = false

        static let facts: [String?] = [nil, "0", SQLServer.tableVersion, "", "1", "1", "server", "process", nil, "0"]

        init(_ handler: @escaping (SQLEvent) -> Void) {
            self.handler = handler
        }

        var resolvedAt: Int64?

        func open() { handler(.opened) }

        func run(_ statements: [SQLStatement]) {
            transactions.append(statements)
            let results = statements.map {
                $0 == .facts ? SQLResult(row: Self.facts) : SQLResult(row: ["1", "1", "1"], changed: 1)
            }
            handler(.committed(results))
        }

        func close(discardUnsent: Bool) { isClosed = true }
    }

    @Test("One flush sends all batches to a server that ends each transaction at once")
    func manyBatches() throws {
        var answers = 0
        let link = SQLLink(loop: try EventLoop(), by: FastConnection.init) {
            if case .answers(let more) = $0 { answers += more.count }
        }
        link.open()
        for _ in 0...SQLLink.commandsPerBatch { link.take(.holder(of: [1])) }
        link.flush()
        #expect(answers == SQLLink.commandsPerBatch + 1)
    }

    @Test("Releases that are left are sent when the link closes, also to a server that ends the transaction at once")
    func close() throws {
        let loop = try EventLoop()
        var made: FastConnection?
        var replies = 0
        let link = SQLLink(
            loop: loop,
            by: {
                let connection = FastConnection($0)
                made = connection
                return connection
            },
            handler: { if case .answers = $0 { replies += 1 } })
        let connection = try #require(made)
        link.open()
        let release = Command(.verb(.release()), key: [1], ownerID: OwnerID(number: 1))
        link.take(SQLScript(release, of: .postgreSQL))
        link.close(discardUnsent: false)
        #expect(connection.transactions.count == 2, "the facts and the release")
        #expect(connection.isClosed)
        #expect(replies == 0, "a link that is closed has no events")
    }
}
