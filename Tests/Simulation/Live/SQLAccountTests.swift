#if PostgreSQL && MySQL
import RedlockServers
import RedlockTestSupport
import Testing

@Suite("The accounts of local SQL servers", .throttled(.servers))
struct SQLAccountTests {
    @Test("PostgreSQL accepts no password that another user of the machine can know")
    func postgreSQL() async throws {
        let accepted = try await onOwnThread {
            let server = try PostgreSQLServer.started()
            defer { server.kill() }
            return [SQLUser.admin.login, "admin", "admin:secret", "admin:\(SQLUser.client.password)"].filter {
                (try? ServerProcess.run(["psql", "-Xw", "-c", "SELECT 1", server.url(user: $0)], as: [])) != nil
            }
        }
        #expect(accepted == [SQLUser.admin.login])
    }

    @Test("MariaDB accepts neither root nor a fixed password on its port")
    func mariaDB() async throws {
        let admin = ["-uadmin", "-p\(SQLUser.admin.password)"]
        let accepted = try await onOwnThread {
            let server = try MySQLServer.started(.mariaDB)
            defer { server.kill() }
            let client = ["mariadb", "--no-defaults", "-h127.0.0.1", "-P\(server.port)", "-eSELECT 1"]
            return [admin, ["-uroot"], ["-uadmin", "-psecret"]].filter { (try? ServerProcess.run(client + $0)) != nil }
        }
        #expect(accepted == [admin])
    }
}
#endif
