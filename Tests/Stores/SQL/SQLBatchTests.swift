import RedlockCore
import RedlockIO
import RedlockTestSupport
import Testing

@testable import RedlockSQL

/// Commands that share a transaction, and what becomes of each.
@Suite("A batch of commands for a SQL server", .throttled(.computation))
struct SQLBatchTests {
    private static let ownerID = OwnerID(number: 7)

    private static func plan(_ operation: Command.Operation, _ key: String) -> SQLCommandPlan {
        SQLCommandPlan(
            Command(operation, key: [UInt8](key.utf8), ownerID: ownerID), of: .postgreSQL)
    }

    /// Results of statements: rows that were changed, or the values of a row.
    private static let changed = SQLResult(row: ["1"], changed: 1)
    private static let none = SQLResult()
    /// The results of an acquire that has neither set the key, nor seen a holder or a waiter.
    private static let raced = [none, none, SQLResult(row: ["0", nil])]
    private static func held(_ milliseconds: Int) -> SQLResult { SQLResult(row: ["0", "\(milliseconds)", "0"]) }

    /// The keys of each statement.
    private static func keys(_ batch: SQLBatch) -> [String] {
        batch.statements.compactMap {
            switch $0 {
            case .acquire(let key, _, _, _, _, _): String(decoding: key, as: UTF8.self)
            case .free(let place, _): String(decoding: place.key, as: UTF8.self)
            case .together(let changes): String(decoding: changes.flatMap(\.key), as: UTF8.self)
            default: nil
            }
        }
    }

    /// Takes whose common statement has failed.
    private static func apart(_ keys: [String]) -> SQLBatch {
        var batch = SQLBatch(keys.map { Self.plan(.verb(.acquire(milliseconds: 9)), $0) })
        #expect(Self.keys(batch) == [keys.joined()])
        batch.recordFailure(SQLFailure(scope: .statement, statement: 0, reason: "one of them"))
        #expect(Self.keys(batch) == keys)
        return batch
    }

    @Test("Statements are sorted by key, neighbours are joined, and a release still follows its SET")
    func order() {
        var batch = SQLBatch([
            Self.plan(.verb(.acquire(milliseconds: 9)), "b"), Self.plan(.verb(.release()), "b"),
            Self.plan(.verb(.acquire(milliseconds: 9)), "a"),
        ])
        #expect(Self.keys(batch) == ["ab", "b"])
        let holders = ["62", "\(Self.ownerID)", "0", "61", "\(OwnerID(number: 8))", "0"]
        batch.recordSuccess([SQLResult(row: holders), SQLResult(row: ["0"], changed: 1)])
        #expect(Self.keys(batch) == ["a"], "only a second transaction asks why a key was refused")
        batch.recordSuccess([Self.none, Self.held(5), Self.none])
        #expect(batch.result == [.granted, .released, .refused()], "in the order of the commands")
    }

    @Test("Renewals of queue entries share one statement, and each gets its own answer")
    func places() {
        let entry = WaitQueue.Entry(order: WaitQueue.Order(arrival: .seconds(1)), milliseconds: 2_500)
        let places = ["a", "b", "c"].map { SQLPlace([UInt8]($0.utf8), entry: entry) }
        var batch = SQLBatch(
            places.map {
                SQLCommandPlan(Command(.keepPlace, key: $0.key, ownerID: .anonymous, entry: entry), of: .mariaDB)
            })
        #expect(batch.statements == [.places(places, renewingAs: "")])
        let holder = OwnerID(number: 7)
        let held: [String?] = places[1..<2].flatMap { [$0.key.hexadecimal, holder.description, nil] }
        let queued: [String?] = [places[2].queue.hexadecimal, "1", nil]
        batch.recordSuccess([SQLResult(row: held + queued)])
        #expect(batch.result == [.missing, .refused(owner: holder), .refused(.waiter)])
    }

    @Test("No statement is joined across another one")
    func neighbours() {
        let verbs: [Verb] = [.release(), .acquire(milliseconds: 9), .acquire(milliseconds: 9, .contended), .release()]
        let batch = SQLBatch(zip(verbs, ["a", "b", "c", "d"]).map { Self.plan(.verb($0), $1) })
        #expect(Self.keys(batch) == ["ab", "c", "d"])
    }

    @Test("If a statement fails, its command gets the error, and the others are carried out")
    func failure() {
        var batch = Self.apart(["a", "b", "c"])
        batch.recordFailure(SQLFailure(scope: .statement, statement: 1, reason: "ERR no"))
        #expect(Self.keys(batch) == ["a", "c"])
        batch.recordSuccess([Self.changed, Self.changed])
        #expect(batch.result == [.granted, .failed(.other, "ERR no"), .granted])
    }

    @Test("A deadlocked statement is retried three times, and then fails")
    func deadlock() {
        var batch = Self.apart(["a", "b"])
        let failure = SQLFailure(scope: .transient, statement: 0, reason: "ERR deadlock")
        for _ in 1...3 {
            batch.recordFailure(failure)
            #expect(Self.keys(batch) == ["a", "b"])
        }
        batch.recordFailure(failure)
        #expect(Self.keys(batch) == ["b"])
    }

    @Test("A release waits for a locked row three more times, and other commands do not")
    func lockedRow() {
        let failure = SQLFailure(scope: .briefWait, statement: 0, reason: "locked")
        var batch = SQLBatch([Self.plan(.verb(.release()), "a")])
        for _ in 1...3 {
            batch.recordFailure(failure)
            #expect(Self.keys(batch) == ["a"])
        }
        batch.recordFailure(failure)
        #expect(batch.result == [.failed(.other, "locked")])
        batch = SQLBatch([Self.plan(.verb(.extend(milliseconds: 9)), "a")])
        batch.recordFailure(failure)
        #expect(batch.result == [.failed(.other, "locked")])
    }

    @Test(
        "A key that is ours counts as extended only if it was changed, or lasts long enough",
        arguments: [Verb.extend(milliseconds: 9), .repair(milliseconds: 9)])
    func notExtended(_ verb: Verb) {
        func results(_ update: SQLResult, left: Int) -> [SQLResult] {
            (verb == .extend(milliseconds: 9) ? [] : [Self.none]) + [
                update, SQLResult(row: ["\(Self.ownerID)", "\(left)", "0"]),
            ]
        }
        let fresh = SQLBatch([Self.plan(.verb(verb), "a")])
        var batch = fresh
        batch.recordSuccess(results(Self.none, left: 9))
        #expect(batch.statements == fresh.statements)
        batch.recordSuccess(results(Self.changed, left: 9))
        #expect(batch.result == [.granted])
        batch = fresh
        batch.recordSuccess(results(Self.none, left: 10))
        #expect(batch.result == [.granted])
        batch = fresh
        for _ in 0...SQLBatch.repetitions { batch.recordSuccess(results(Self.none, left: 9)) }
        #expect(batch.result == [.failed(.other, "another process was extending the key")])
    }

    @Test("If the server can carry out nothing, all commands get the error")
    func server() {
        var batch = Self.apart(["a", "b"])
        batch.recordFailure(SQLFailure(scope: .server, statement: 0, reason: "READONLY no"))
        #expect(batch.result == [.failed(.other, "READONLY no"), .failed(.other, "READONLY no")])
    }

    @Test("An acquire that races with another client is retried, and then reports the key as held for 5 ms")
    func undecided() {
        var batch = SQLBatch(["a", "b"].map { Self.plan(.verb(.acquire(milliseconds: 9, .contended)), $0) })
        batch.recordSuccess(Self.raced + [Self.changed, Self.none, Self.none])
        for _ in 1...2 {
            #expect(Self.keys(batch) == ["a"])
            batch.recordSuccess(Self.raced)
        }
        #expect(Self.keys(batch) == ["a"])
        batch.recordSuccess(Self.raced)
        #expect(batch.result == [.refused(milliseconds: 5), .granted])
    }

    @Test("An acquire is not retried if its release is in the same batch, because the key would leak")
    func undecidedAndReleased() {
        var batch = SQLBatch([
            Self.plan(.verb(.acquire(milliseconds: 9, .contended)), "a"), Self.plan(.verb(.release()), "a"),
        ])
        batch.recordSuccess(Self.raced + [Self.none])
        #expect(batch.result == [.refused(milliseconds: 5), .missing])
    }
}
