import RedlockCore
import RedlockIO
import RedlockTestSupport
import Testing

@testable import RedlockSQL

@Suite("The connection to a SQL node", .throttled(.computation))
struct SQLNodeConnectionTests {
    /// A server that ends each transaction before the call returns.
    private final class FastConnection: SQLConnection {
        let handler: (SQLEvent) -> Void
        var transactions: [[SQLStatement]] = []
        var isClosed = false
        var holdsCommits = false
        let canListen = false
        let isPooled = false

        static let serverInfo: [String?] = [
            nil, "0", TableVersion.current.description, "", "1", nil, "server", "process", nil, nil, nil, nil, nil,
        ]

        init(_ handler: @escaping (SQLEvent) -> Void) {
            self.handler = handler
        }

        func open() { handler(.opened) }

        func run(_ statements: [SQLStatement]) {
            transactions.append(statements)
            let results = statements.map {
                switch $0 {
                case .serverInfo: SQLResult(row: Self.serverInfo)
                case .heldCommits: SQLResult(row: [holdsCommits ? "1" : "0"])
                default: SQLResult(row: ["1", "1", "1"], changed: 1)
                }
            }
            handler(.committed(results))
        }

        func close(discardUnsent: Bool) { isClosed = true }
    }

    @Test("One flush sends all batches to a server that ends each transaction at once")
    func manyBatches() throws {
        var answers = 0
        let connection = SQLNodeConnection(loop: try EventLoop(), by: FastConnection.init) {
            if case .answers(let more) = $0 { answers += more.count }
        }
        connection.open()
        for _ in 0...SQLNodeConnection.commandsPerBatch {
            connection.take(SQLCommandPlan(Command(asking: .value, key: [1]), of: .postgreSQL))
        }
        connection.flush()
        #expect(answers == SQLNodeConnection.commandsPerBatch + 1)
    }

    @Test("A connection that finds commits held back says so, and refuses acquires without asking the server each time")
    func heldCommits() throws {
        var made: FastConnection?
        var events: [String] = []
        let connection = SQLNodeConnection(
            loop: try EventLoop(),
            by: {
                let server = FastConnection($0)
                server.holdsCommits = true
                made = server
                return server
            }, handler: { events.append("\($0)") })
        connection.open()
        let acquire = Command(.verb(.acquire(milliseconds: 1_000, .plain)), key: [1], ownerID: OwnerID(number: 1))
        for _ in 1...100 {
            connection.take(SQLCommandPlan(acquire, of: .postgreSQL))
            connection.flush()
        }
        #expect(events.count == 101 && events.allSatisfy { $0.contains("synchronous standby") })
        let later = try #require(made).transactions.dropFirst()
        #expect(later.count < 50 && later.allSatisfy { $0 == [.heldCommits] })
    }

    @Test(
        "Releases that are left are sent when the connection closes, also to a server that ends the transaction at once"
    )
    func close() throws {
        let loop = try EventLoop()
        var made: FastConnection?
        var replies = 0
        let connection = SQLNodeConnection(
            loop: loop,
            by: {
                let server = FastConnection($0)
                made = server
                return server
            },
            handler: { if case .answers = $0 { replies += 1 } })
        let server = try #require(made)
        connection.open()
        let release = Command(.verb(.release()), key: [1], ownerID: OwnerID(number: 1))
        connection.take(SQLCommandPlan(release, of: .postgreSQL))
        connection.close(discardUnsent: false)
        #expect(server.transactions.count == 2, "the server info and the release")
        #expect(server.isClosed)
        #expect(replies == 0, "a connection that is closed has no events")
    }
}
