import NodeLinks
import RedlockCore
import Testing

@testable import RedlockSQL

@Suite("The link to a SQL node")
struct SQLLinkTests {
    /// A server that ends each transaction before the call returns.
    private final class FastConnection: SQLConnection {
        let handler: (SQLEvent) -> Void
        var transactions: [[SQLStatement]] = []
        var isClosed = false
        let canListen = false
        var line = ""

        init(_ handler: @escaping (SQLEvent) -> Void) {
            self.handler = handler
        }

        func open() { handler(.opened) }

        func run(_ statements: [SQLStatement]) {
            transactions.append(statements)
            if case .claim(let claim, _) = statements[0] { line = claim.text }
            let results = statements.map {
                switch $0 {
                case .facts: SQLResult(row: SQLFacts.row(line: line))
                case .record: SQLResult(row: [line])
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
        let link = SQLLink(loop: try EventLoop(), by: FastConnection.init) {
            if case .answers(let more) = $0 { answers += more.count }
        }
        link.open()
        for _ in 0...SQLLink.commandsPerBatch { link.take(.holder(of: [1])) }
        link.flush()
        #expect(answers == SQLLink.commandsPerBatch + 1)
    }

    @Test("A grant renews the table's first line in the same transaction, once a second")
    func renewal() async throws {
        let (time, token) = (ManualTime(), Token(number: 1))
        var made: FastConnection?
        var answers: [Answer] = []
        let link = SQLLink(
            loop: try EventLoop(time: .manual(time)),
            by: {
                made = FastConnection($0)
                return made!
            }, handler: { if case .answers(let more) = $0 { answers += more } })
        link.open()
        func renews(_ verb: Verb) -> Bool {
            made?.transactions = []
            link.take(SQLScript(Command(.verb(verb), key: [1], token: token), of: .mariaDB))
            link.flush()
            return made?.transactions[0].contains(.renew) == true
        }
        #expect(!renews(.release()))
        #expect(!renews(.extend(milliseconds: 9)), "the server may be barred")
        #expect(made?.transactions.last == [.renew], "but it has granted the extension")
        await time.advance(by: SQLLink.renewalInterval)
        #expect(renews(.take(milliseconds: 9)))
        #expect(!renews(.extend(milliseconds: 9)))
        await time.advance(by: SQLLink.renewalInterval)
        #expect(renews(.extend(milliseconds: 9)))
        #expect(answers.count == 5, "the renewal has no answer")
    }

    @Test(
        "No grant counts after the table's record has changed",
        arguments: [Verb.take(milliseconds: 9), .extend(milliseconds: 9), .repair(milliseconds: 9)])
    func replacedRecord(verb: Verb) throws {
        var made: FastConnection?
        var answers: [Answer] = []
        let link = SQLLink(
            loop: try EventLoop(),
            by: {
                made = FastConnection($0)
                return made!
            }, handler: { if case .answers(let more) = $0 { answers += more } })
        link.open()
        made?.line = ""
        link.take(SQLScript(Command(.verb(verb), key: [1], token: Token(number: 1)), of: .mariaDB))
        link.flush()
        #expect(answers.isEmpty && made?.isClosed == true)
    }

    @Test("An onlooker writes no claim, and does not renew the first line")
    func onlooker() throws {
        var made: FastConnection?
        let link = SQLLink(
            loop: try EventLoop(), claimant: .onlooker,
            by: {
                made = FastConnection($0)
                return made!
            }, handler: { _ in })
        link.open()
        let take = SQLScript(Command(.verb(.take(milliseconds: 9)), key: [1], token: Token(number: 1)), of: .mariaDB)
        link.take(take)
        link.flush()
        #expect(made?.transactions.prefix(2) == [[.record, .facts], take.statements + [.record]])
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
        let release = Command(.verb(.release()), key: [1], token: Token(number: 1))
        link.take(SQLScript(release, of: .postgreSQL))
        link.close(discardUnsent: false)
        #expect(connection.transactions.count == 3, "the facts, the claim and the release")
        #expect(connection.isClosed)
        #expect(replies == 0, "a link that is closed has no events")
    }
}
