import RedlockCore
import Testing

@testable import RedlockSQL

/// What a client concludes from a server's facts and the claim in its table.
@Suite("The claim of a SQL table")
struct ClaimTests {
    private static func time(_ seconds: Int64) -> Int64 { seconds * 1_000_000 }

    /// A server that started at second 100, whose table was made at 1,000 and last written at 2,000.
    private static var original: SQLFacts {
        var facts = SQLFacts(now: time(1_000), startedAt: time(100), server: "one", machine: "host")
        if case .claim(let claim) = facts.verdict(for: .maker) { facts.line = claim.text }
        (facts.writtenAt, facts.now) = (time(2_000), time(3_000))
        return facts
    }

    /// Greets the server as a link does, at second 3,000, and again at 3,005.
    private static func greet(as claimant: Claimant = .client, _ change: (inout SQLFacts) -> Void) throws -> NodeFacts {
        var facts = original
        change(&facts)
        if case .claim(let claim) = facts.verdict(for: claimant, quarantine: .seconds(60)) { facts.line = claim.text }
        facts.now = time(3_005)
        guard case .greeting(.server(let result)) = facts.verdict(for: .client) else {
            throw SQLTable.Failure("\(facts.verdict(for: .client))")
        }
        return result
    }

    @Test("A table that was made on its server counts as a server that started then")
    func made() throws {
        let facts = try Self.greet { _ in }
        #expect(facts.uptime == .seconds(2_005))
        #expect(facts.provenance?.sinceTakeover == nil)
        #expect(try #require(facts.provenance).gap <= .zero)
    }

    @Test("A restart keeps the name of the data, and shows for how long nothing was written")
    func restart() throws {
        let (before, after) = (try Self.greet { _ in }, try Self.greet { $0.startedAt = Self.time(2_500) })
        #expect(after.runID != before.runID)
        #expect(after.uptime == .seconds(505))
        let name = try #require(before.provenance).name
        #expect(
            after.provenance
                == Provenance(
                    name: name, position: Self.time(2_000), positionAtStart: Self.time(2_000), gap: .seconds(500)))
    }

    @Test("The uptime of what may be a copy counts from the first client", arguments: 0..<4)
    func copy(sign: Int) throws {
        let facts = try Self.greet {
            $0.startedAt = Self.time(sign == 0 ? 1_999 : 2_500)
            $0.wasRecovered = sign == 1
            if sign == 2 { $0.machine = "other host" }
            if sign == 3 { $0.address = "10.0.0.2" }
        }
        #expect(facts.uptime == .seconds(5))
        #expect(facts.provenance?.gap == (sign < 2 ? .seconds(1_000) : .forever))
        #expect(facts.provenance?.sinceTakeover == nil)
    }

    @Test(
        "A server that has moved is not trusted after a restart either, until it has granted a lock",
        arguments: [false, true])
    func movedAndRestarted(hasGranted: Bool) throws {
        var facts = Self.original
        (facts.machine, facts.startedAt, facts.now) = ("other host", Self.time(2_001), Self.time(2_002))
        guard case .claim(let claim) = facts.verdict(for: .client) else { throw SQLTable.Failure("no claim") }
        let after = try Self.greet {
            ($0.machine, $0.line, $0.startedAt) = ("other host", claim.text, Self.time(2_900))
            if hasGranted { $0.writtenAt = Self.time(2_800) }
        }
        #expect(after.provenance?.gap == (hasGranted ? .seconds(100) : .forever))
    }

    @Test(
        "A restart does not end the bar of a moved or old table, although holders have written to it",
        arguments: [false, true], [(2_559, true), (2_560, false)])
    func restartInBar(hasMoved: Bool, restart: (second: Int64, isBarred: Bool)) throws {
        var facts = Self.original
        if hasMoved { (facts.machine, facts.writtenAt) = ("other host", Self.time(2_499)) }
        (facts.startedAt, facts.now) = (Self.time(2_500), Self.time(2_500))
        guard case .claim(let first) = facts.verdict(for: .client) else { throw SQLTable.Failure("no claim") }
        (facts.line, facts.writtenAt) = (first.text, Self.time(2_550))
        (facts.startedAt, facts.now) = (Self.time(restart.second), Self.time(restart.second))
        guard case .greeting = facts.verdict(for: .administrator),
            case .claim(let second) = facts.verdict(for: .client, quarantine: .seconds(60))
        else { throw SQLTable.Failure("the claim is not the client's") }
        #expect(second.isDoubted == restart.isBarred)
        guard case .claim(let third) = facts.verdict(for: .client) else { throw SQLTable.Failure("no claim") }
        #expect(third.isDoubted, "a client without a quarantine does not end that of the others")
    }

    @Test(
        "A client without a quarantine begins no bar that no other client would",
        arguments: [(2_999, true), (3_000, false)])
    func restartWithoutQuarantine(second: Int64, isBarred: Bool) throws {
        var facts = Self.original
        (facts.startedAt, facts.now) = (Self.time(2_500), Self.time(2_500))
        guard case .claim(let first) = facts.verdict(for: .client) else { throw SQLTable.Failure("no claim") }
        (facts.line, facts.writtenAt) = (first.text, Self.time(second - 1))
        (facts.startedAt, facts.now) = (Self.time(second), Self.time(second))
        guard case .claim(let next) = facts.verdict(for: .client) else { throw SQLTable.Failure("no claim") }
        #expect(next.isDoubted == isBarred)
    }

    @Test("A takeover ends although the clock was set back after it")
    func clockSetBack() throws {
        var facts = Self.original
        (facts.server, facts.now) = ("two", Self.time(9_000))
        guard case .claim(let claim) = facts.verdict(for: .client) else { throw SQLTable.Failure("no claim") }
        #expect(try Self.greet { ($0.server, $0.line) = ("two", claim.text) }.provenance?.sinceTakeover == .seconds(5))
    }

    @Test("A cluster takes a table over only if an administrator confirms it")
    func clusterOfReplica() throws {
        #expect(throws: SQLTable.Failure.self) { try Self.greet { $0.cluster = "galera" } }
        #expect(try Self.greet(as: .administrator) { $0.cluster = "galera" }.provenance?.sinceTakeover == .seconds(5))
    }

    @Test("Members of one cluster share a claim and a vote, and each has its own uptime")
    func cluster() throws {
        var facts = Self.original
        facts.cluster = "galera"
        guard case .claim(let claim) = facts.verdict(for: .maker) else { throw SQLTable.Failure("no claim") }
        (facts.line, facts.server, facts.machine, facts.startedAt) = (claim.text, "two", "other host", Self.time(2_900))
        guard case .greeting(.server(let member)) = facts.verdict(for: .client) else {
            throw SQLTable.Failure("a claim")
        }
        #expect(member.voterName == "galera")
        #expect(member.uptime == .zero)
        #expect(member.provenance?.gap == .seconds(900))
    }

    @Test("Columns that are missing or impossible make no facts", arguments: [1, 5, 6, 8, 9])
    func malformed(column: Int) {
        var row = SQLFacts.row()
        #expect(SQLFacts(row) != nil)
        #expect(SQLFacts(Array(row.dropLast())) == nil)
        row[column] = column < 8 ? String(Int64.max) : nil
        #expect(SQLFacts(row) == nil)
    }
}

extension SQLFacts {
    /// The columns of a healthy server.
    static func row(line: String = "") -> [String?] {
        [
            nil, "primary", SQLServer.tableVersion, line, "0", "2000000", "1000000", "1", "one", "host", "0", nil, nil,
            nil,
        ]
    }
}
