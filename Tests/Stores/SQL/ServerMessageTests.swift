#if PostgreSQL || MySQL
import RedlockCore
import RedlockTestSupport
import Testing

@testable import RedlockSQL

/// The texts are those of libpq 15 and MySQL 5.7.
@Suite("What SQL servers and their libraries say", .throttled(.computation))
struct ServerMessageTests {
    #if PostgreSQL
    @Test("The entry of the address that has reached a server counts")
    func severalAddresses() {
        let refused = """
            connection to server at "::1", port 5432 failed: Connection refused
            \tIs the server running on that host and accepting TCP/IP connections?

            """
        let denied =
            #"connection to server at "127.0.0.1", port 5432 failed: FATAL:  28P01: password authentication failed"#
        #expect(PostgreSQLMessage.outage(refused).kind == .refused)
        let failure = PostgreSQLMessage.outage(refused + denied)
        #expect(failure.kind == .denied && failure.reason == "PostgreSQL: password authentication failed")
    }

    @Test("PostgreSQL 13 is refused with the version that works")
    func oldPostgreSQL() {
        #expect(PostgreSQLMessage.refusal(ofVersion: 130_023)?.reason.contains("PostgreSQL 14 or later") == true)
        #expect(PostgreSQLMessage.refusal(ofVersion: 140_000) == nil)
    }
    #endif

    #if MySQL
    @Test("MySQL 5.7 is refused with the version that works")
    func oldMySQL() {
        let message = MySQLMessage(
            code: 1_064, text: "You have an error in your SQL syntax; … near 'SKIP LOCKED;EXPLAIN")
        #expect(message.failure(of: nil).reason.contains("MySQL 8.0 or MariaDB 10.6"))
    }

    @Test("An error of the server with a high code keeps the connection")
    func highCodes() {
        #expect(
            [5_010, 6_125, 13_117].map { MySQLMessage(code: $0, text: "").isOfConnection } == [true, false, false])
    }
    #endif
}
#endif
