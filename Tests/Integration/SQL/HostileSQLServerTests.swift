#if PostgreSQL && MySQL
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("A hostile SQL server", .timeLimit(.minutes(2)), .throttled(.servers))
struct HostileSQLServerTests {
    /// A packet of MySQL's protocol, of less than 256 bytes.
    private static func packet(_ number: UInt8, _ parts: [UInt8]...) -> [UInt8] {
        let payload = parts.flatMap { $0 }
        return [UInt8(payload.count), 0, 0, number] + payload
    }

    private static func text(_ text: String) -> [UInt8] { text.utf8 + [0] }

    /// Offers protocol 4.1 with authentication plugins, and no TLS.
    private static let greeting = packet(
        0, [10], text("8.4.0"), [1, 0, 0, 0], text("12345678"), [0x0f, 0xa2, 45, 2, 0, 0x0f, 0, 21],
        [UInt8](repeating: 0, count: 10), text("123456789012"), text("mysql_native_password"))

    @Test(
        "It cannot ask for the password in clear text, or prompt for it", arguments: ["mysql_clear_password", "dialog"])
    func plugin(name: String) async throws {
        let request = Self.packet(2, [0xfe], Self.text(name), [4], Self.text("Your bank's PIN:"))
        let server = try HostileServer(.converses([Self.greeting, request]))
        let outcome = try await CLI.run(["init", "--node", "mysql://app:secret@127.0.0.1:\(server.port)/locks"])
        #expect(outcome.lines.joined().contains("unsupported authentication plugin"), "\(outcome.lines)")
        withExtendedLifetime(server) {}
    }

    /// Slow: each subcommand waits for its deadline.
    @Test(
        "No subcommand waits forever for a reply that arrives one byte at a time",
        arguments: [("postgres", [UInt8(ascii: "R"), 0, 0, 7, 0]), ("mysql", [0xff, 0xff, 0, 0])])
    func trickle(scheme: String, header: [UInt8]) async throws {
        let server = try HostileServer(.trickles(after: header))
        let url = "\(scheme)://app@127.0.0.1:\(server.port)/locks" + (scheme == "mysql" ? "" : "?sslmode=disable")
        let commands = try ["init", "list", "status job", "doctor"].map {
            try Conversation([Programs.redlock] + $0.split(separator: " ").map(String.init) + ["--node", url])
        }
        for command in commands { await command.expect(exit: 69) }
        withExtendedLifetime(server) {}
    }
}
#endif
