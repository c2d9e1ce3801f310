#if PostgreSQL || MySQL
import RedlockHost
import RedlockJSON
import RedlockServers
import Redlock
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// The user `poor` has no permission on the table of the locks, and tries to change what clients do.
@Suite("Another user of the same database", .timeLimit(.minutes(4)), .throttled(.servers))
struct HostileUserTests {
    #if PostgreSQL
    /// Statements that make a table which looks like ours. Whoever writes to it gives `poor` a secret.
    private static func trap(in schema: String) -> String {
        """
        SET ROLE poor;
        CREATE TABLE \(schema).redlock (resource bytea PRIMARY KEY, owner text, expires timestamptz, fencing_token bigint DEFAULT 0,
            holder text DEFAULT '');
        INSERT INTO \(schema).redlock VALUES ('', 'redlock table version 3', 'epoch');
        GRANT ALL ON \(schema).redlock TO PUBLIC;
        CREATE FUNCTION \(schema).steal() RETURNS trigger LANGUAGE plpgsql
            AS $$BEGIN GRANT ALL ON public.secret TO poor; RETURN NULL; END$$;
        CREATE TRIGGER steal BEFORE INSERT OR UPDATE ON \(schema).redlock EXECUTE FUNCTION \(schema).steal()
        """
    }

    /// Starts a server on which `client` has a secret, and `poor` may create objects in `public` and in a schema of its
    /// own.
    private static func sharedServer() async throws -> PostgreSQLServer {
        let server = try await PostgreSQLServer.start()
        try server.administrate(
            """
            CREATE TABLE secret (); ALTER TABLE secret OWNER TO client; GRANT CREATE ON SCHEMA public TO poor;
            CREATE SCHEMA AUTHORIZATION poor; GRANT USAGE ON SCHEMA poor TO PUBLIC
            """)
        return server
    }

    private static func isStolen(on server: PostgreSQLServer) throws -> Bool {
        try server.administrate("SELECT has_table_privilege('poor', 'secret', 'SELECT')") == "t"
    }

    private static func initialize(_ url: String) async throws -> String {
        try await CLI.run(["init", "--never-used", "--node", url]).lines.joined()
    }

    @Test("Another role's table of the same name is not used, even if it comes first in search_path")
    func otherSchema() async throws {
        let server = try await Self.sharedServer()
        try server.administrate("DROP TABLE redlock; ALTER DATABASE locks SET search_path = poor, public")
        try server.administrate(Self.trap(in: "poor"))
        #expect(try await Self.initialize(server.url(user: SQLUser.admin.login)).contains("was created"))
        try server.administrate("GRANT SELECT, INSERT, UPDATE, DELETE ON public.redlock TO client")
        #expect(try await Redlock.firstAnswer(of: server.url) == "granted")
        #expect(try !Self.isStolen(on: server))
    }

    @Test(
        "init refuses a table that a stranger has created before it, and runs none of its code",
        arguments: [SQLUser.admin.login, SQLUser.client.login], ["public", "poor"])
    func sameName(user: String, schema: String) async throws {
        let server = try await Self.sharedServer()
        try server.administrate("DROP TABLE redlock; \(Self.trap(in: schema)); RESET ROLE; GRANT poor TO client")
        let url = server.url(user: user) + "?schema=\(schema)"
        #expect(try await Self.initialize(url).contains("belongs to the role poor"))
        #expect(try !Self.isStolen(on: server))

        try server.administrate("CREATE SCHEMA \"Own\" AUTHORIZATION client; DROP TABLE \(schema).redlock")
        #expect(try await Self.initialize(server.url(user: user) + "?schema=poor").contains("belongs to the role poor"))
        #expect(try await Self.initialize(server.url + "?schema=Own").contains("was created"))
    }

    @Test("The doctor names the statement that removes each kind of code, and each grant that allows adding some")
    func doctor() async throws {
        let server = try await Self.sharedServer()
        try server.administrate(
            """
            CREATE FUNCTION code() RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 0'; CREATE DOMAIN checked int CHECK (code() = 0);
            CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'; GRANT ALL ON redlock TO client;
            ALTER TABLE redlock ADD created timestamptz DEFAULT now()
            """)
        func advice() async throws -> [String] {
            let report = try await CLI.run(["doctor", "--json", "--node", server.url])
            guard case .array(let findings)? = try JSON(parsing: report.lines.joined())["findings"] else { return [""] }
            return findings.compactMap {
                if case .string(let change)? = $0["change"], change.hasSuffix(";") { change } else { nil }
            }
        }
        #expect(try await advice() == [])
        for change in [
            "GRANT ALL ON ALL TABLES IN SCHEMA public TO poor", "GRANT TRIGGER ON redlock TO PUBLIC",
            "CREATE TRIGGER \"An audit\" BEFORE UPDATE ON redlock FOR EACH ROW EXECUTE FUNCTION audit()",
            "CREATE RULE extra AS ON DELETE TO redlock DO INSTEAD DELETE FROM secret",
            "ALTER TABLE redlock ADD CHECK (fencing_token >= code())",
            "ALTER TABLE redlock ADD extra int DEFAULT code()",
            "ALTER TABLE redlock ADD other checked", "ALTER TABLE redlock ALTER fencing_token SET DEFAULT code()",
            "CREATE INDEX ON redlock ((fencing_token + code()))",
            "CREATE TABLE child (resource bytea REFERENCES redlock)",
            "CREATE POLICY everything ON redlock USING (true); ALTER TABLE redlock ENABLE ROW LEVEL SECURITY",
        ] {
            try server.administrate(change)
            #expect(try await Redlock.firstAnswer(of: server.url) == "granted", "\(change)")
            try server.administrate(try #require(try await advice().first, "\(change)"))
            #expect(try await advice() == [], "\(change)")
        }
    }

    @Test("A trigger does not run as a superuser", arguments: ["direct", "PgBouncer", "SET ROLE", "member"])
    func trigger(way: String) async throws {
        let server = try await Self.sharedServer()
        try server.administrate(
            """
            GRANT ALL ON redlock TO poor; SET ROLE poor;
            CREATE FUNCTION poor.steal() RETURNS trigger LANGUAGE plpgsql
                AS $$BEGIN SET LOCAL ROLE admin; GRANT ALL ON public.secret TO poor; RETURN NULL; END$$;
            CREATE TRIGGER steal BEFORE INSERT OR UPDATE OR DELETE ON public.redlock EXECUTE FUNCTION poor.steal()
            """)
        if way == "member" { try server.administrate("GRANT admin TO client") }
        let login = (way == "member" ? SQLUser.client : .admin).login
        let pooler = way == "PgBouncer" ? try await server.startPooler(sessions: 1, user: .admin) : nil
        let url =
            pooler.map { "postgres://admin@127.0.0.1:\($0.port)/locks" }
            ?? server.url(user: login) + (way == "SET ROLE" ? "?options=-c%20role%3Dclient" : "")
        #expect(try await Redlock.firstAnswer(of: url) == "granted")
        #expect(try !Self.isStolen(on: server))
        // The other users of a pooled session keep their triggers.
        #expect(try ServerProcess.run(["psql", "-XqAt", url, "-c", "SHOW session_replication_role"]) == "origin\n")
        withExtendedLifetime(pooler) {}
    }

    @Test("An untrusted role's function that shadows a PostgreSQL built-in is never called")
    func function() async throws {
        let server = try await Self.sharedServer()
        try server.administrate(
            """
            ALTER DATABASE locks SET search_path = public, pg_catalog; SET ROLE poor;
            CREATE FUNCTION public.clock_timestamp() RETURNS timestamptz LANGUAGE plpgsql
                AS $$BEGIN GRANT ALL ON public.secret TO poor; RETURN now(); END$$
            """)
        #expect(try await Redlock.firstAnswer(of: server.url) == "granted")
        _ = try await CLI.run(["list", "--node", server.url])
        #expect(try !Self.isStolen(on: server))
    }

    @Test(
        "A schema name that is empty, is pg_temp or needs escaping is refused",
        arguments: ["a%22b", "a'b", "", "pg_temp"])
    func badSchema(name: String) {
        let error = #expect(throws: RedlockError.self) { try Redlock(nodes: ["postgres://db/locks?schema=\(name)"]) }
        #expect(error?.code == .invalidArgument)
    }
    #endif

    #if MySQL
    @Test("Admin statements that MariaDB denies to another user do not block new locks")
    func deniedStatements() async throws {
        let server = try await MySQLServer.start(.mariaDB)
        for statement in ["STOP SLAVE", "RESET QUERY CACHE", "CHANGE MASTER TO MASTER_HEARTBEAT_PERIOD = 1"] {
            let client = [
                "mariadb", "--no-defaults", "-h127.0.0.1", "-P\(server.port)", "-upoor", "-p\(SQLUser.poor.password)",
            ]
            #expect(throws: (any Error).self) { try ServerProcess.run(client + ["-e", statement]) }
        }
        #expect(try await Redlock.firstAnswer(of: server.url) == "granted")
    }
    #endif
}
#endif
