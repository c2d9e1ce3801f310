import Redlock
import RedlockHost
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// What the script Fixtures/leave-data has left on a node, with an earlier build of the command.
struct LeftData {
    static let folder = "Tests/Command/Upgrades/Fixtures"

    let url: String
    /// The ticket of `adopted`, unless the build is too old, and that of `deploy`.
    let tickets: [String]
    var hasJobs = true

    /// Expects that this build finds all of it.
    func expectWhole(sourceLocation: SourceLocation = #_sourceLocation) async throws {
        func expect(_ line: String, exits code: Int32, saying part: String = "") async throws {
            let outcome = try await CLI.run(line.split(separator: " ").map(String.init), on: [url])
            let text = outcome.lines.joined(separator: "\n")
            #expect(
                outcome.status == .exited(code) && (part.isEmpty || text.contains(part)), "\(line): \(outcome)",
                sourceLocation: sourceLocation)
        }
        let ticket = try #require(tickets.last)
        let token = ticket.split(separator: ".")[3]
        try await expect("status deploy", exits: 0, saying: String(token))
        // The same client has left that counter within a minute of the ticket's.
        try await expect("status --json fenced", exits: 1, saying: "\"fencing_token\":\(token.prefix(6))")
        for adopted in tickets.dropLast() {
            try await expect("run -n adopted -- true", exits: 75)
            try await expect("extend \(adopted)", exits: 0)
            try await expect("release \(adopted)", exits: 0)
        }
        let redlock = try Redlock.forTest([url])
        _ = try await redlock.adopt(#require(LeaseTicket(ticket))).detach()
        await redlock.shutdown()
        try await expect("run -n hold -- true", exits: 75)
        try await expect("run -n deploy -- true", exits: 75)
        try await expect("extend \(ticket)", exits: 0)
        try await expect("release \(ticket)", exits: 0)
        try await expect("run -n --fencing deploy -- true", exits: 0)
        guard hasJobs else { return try await expect("run --once v1 new -- true", exits: 0) }
        try await expect("run --once v1 finished -- true", exits: 77)
        try await expect("run --once v1 failed -- printenv REDLOCK_ATTEMPT", exits: 0, saying: "2")
        try await expect("status failed", exits: 1, saying: "exit code 1")
        try await expect("status --max-age 3650d daily", exits: 0)
    }
}

/// A file that Fixtures/write-fixture has printed.
struct Dump {
    /// The time of the dump, in seconds since 1970.
    let time: Int64
    let tickets: [String]
    let lines: [String]

    init(_ name: String) throws {
        let all = TextFile.lines(of: "\(LeftData.folder)/\(name)").filter { !$0.isEmpty }
        let head = try #require(all.first).split(separator: " ")
        time = try #require(Int64(head[1]))
        tickets = head[2...].map(String.init)
        lines = Array(all.dropFirst())
    }
}
