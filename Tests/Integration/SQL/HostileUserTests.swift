#if PostgreSQL || MySQL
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
        try await CLI.run(["init", "--node", url]).lines.joined()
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

    @Test("init as an administrator is refused if a less privileged role owns the schema `public`")
    func ownerOfSchema() async throws {
        let server = try await Self.sharedServer()
        try server.administrate("ALTER SCHEMA public OWNER TO poor")
        #expect(try await Self.initialize(server.url(user: SQLUser.admin.login)).contains("could run code"))
    }

    @Test("An untrusted role's lock table is refused by init, by new clients and by connected clients")
    func sameName() async throws {
        let server = try await Self.sharedServer()
        let connected = try Redlock.forTest([server.url])
        #expect(await connected.answer() == "granted")
        try server.administrate("DROP TABLE redlock; \(Self.trap(in: "public"))")
        #expect(await connected.answer() != "granted")
        #expect(try await Redlock.firstAnswer(of: server.url).contains("could run code"))
        #expect(try await Self.initialize(server.url(user: SQLUser.admin.login)).contains("could run code"))
        #expect(try !Self.isStolen(on: server))
        await connected.shutdown()
    }

    @Test(
        "A privileged role never runs the database owner's triggers, and init works as that owner",
        arguments: ["SUPERUSER", "CREATEROLE IN ROLE poor", "IN ROLE poor, pg_read_server_files"])
    func ownerOfDatabase(privileges: String) async throws {
        let server = try await Self.sharedServer()
        try server.administrate(
            "CREATE ROLE boss LOGIN PASSWORD 'secret' \(privileges); ALTER TABLE secret OWNER TO boss")
        try server.administrate("ALTER DATABASE locks OWNER TO poor; DROP TABLE redlock; \(Self.trap(in: "public"))")
        let boss = server.url(user: "boss:secret")
        #expect(try await Self.initialize(boss).contains("as the owner of the database"))
        #expect(try await Redlock.firstAnswer(of: boss).contains("could run code"))
        #expect(try !Self.isStolen(on: server))
        try server.administrate("DROP TABLE redlock; ALTER ROLE boss SET role = poor")
        #expect(try await Self.initialize(boss).contains("could run code"))
        #expect(try await Self.initialize(server.url(user: SQLUser.poor.login)).contains("was created"))
        try server.administrate("GRANT SELECT, INSERT, UPDATE, DELETE ON redlock TO client")
        #expect(try await Redlock.firstAnswer(of: server.url) == "granted")
    }

    @Test("A client with an admin role refuses the table if another role can add or has added a trigger")
    func triggerPermission() async throws {
        let server = try await Self.sharedServer()
        let trigger = """
            SET ROLE poor; CREATE FUNCTION poor.code() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
            CREATE TRIGGER code BEFORE UPDATE ON public.redlock EXECUTE FUNCTION poor.code(); RESET ROLE
            """
        for (change, answer) in [
            ("GRANT ALL ON redlock TO PUBLIC", "could run code"),
            ("\(trigger); REVOKE ALL ON redlock FROM PUBLIC", "could run code"),
            ("DROP TRIGGER code ON redlock", "granted"),
        ] {
            try server.administrate(change)
            #expect(
                try await Redlock.firstAnswer(of: server.url(user: SQLUser.admin.login)).contains(answer), "\(change)")
        }
    }

    @Test("A role with CREATEDB and pg_monitor uses the database owner's table, unless it can run code")
    func codeOfAnyKind() async throws {
        let server = try await Self.sharedServer()
        try server.administrate(
            """
            ALTER DATABASE locks OWNER TO poor; ALTER TABLE redlock OWNER TO poor; ALTER ROLE client CREATEDB; GRANT pg_monitor TO client;
            CREATE FUNCTION code() RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 0'; CREATE DOMAIN checked int CHECK (code() = 0)
            """)
        for (change, undo) in [
            ("ALTER TABLE redlock ADD extra int DEFAULT code()", "ALTER TABLE redlock DROP extra"),
            ("ALTER TABLE redlock ADD extra int CHECK (extra = code())", "ALTER TABLE redlock DROP extra"),
            ("ALTER TABLE redlock ADD extra checked", "ALTER TABLE redlock DROP extra"),
            ("CREATE INDEX extra ON redlock ((fencing_token + code()))", "DROP INDEX extra"),
            ("CREATE RULE extra AS ON DELETE TO redlock DO SELECT code()", "DROP RULE extra ON redlock"),
        ] {
            try server.administrate(change)
            #expect(try await Redlock.firstAnswer(of: server.url).contains("could run code"), "\(change)")
            try server.administrate(undo)
        }
        #expect(try await Redlock.firstAnswer(of: server.url) == "granted")
    }

    @Test("The URL may name a schema unless an untrusted role owns it, and the error's suggested fix works")
    func namedSchema() async throws {
        let server = try await Self.sharedServer()
        #expect(
            try await Self.initialize(server.url(user: SQLUser.admin.login) + "?schema=poor").contains("could run code")
        )
        try server.administrate("CREATE SCHEMA \"Own\" AUTHORIZATION client")
        let url = server.url + "?schema=Own"
        #expect(try await Self.initialize(url).contains("was created"))
        try server.administrate("ALTER TABLE \"Own\".redlock OWNER TO poor")
        #expect(try await Redlock.firstAnswer(of: url).contains("ALTER TABLE redlock OWNER TO"))
        try server.administrate("ALTER TABLE \"Own\".redlock OWNER TO admin; GRANT ALL ON \"Own\".redlock TO client")
        server.occupy("resource", for: .seconds(600))
        #expect(try await Redlock.firstAnswer(of: url) == "granted")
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
        _ = try await CLI.run([
            "admin", "forget-counters", "--older-than", "1h", "--node", server.url,
        ])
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
