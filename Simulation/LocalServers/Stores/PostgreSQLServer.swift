#if PostgreSQL
internal import RedlockIO
internal import RedlockPlatform
internal import RedlockSQL

/// A real PostgreSQL server with a table for locks.
package final class PostgreSQLServer: LocalSQLServer {
    package let process: ServerProcess
    private let keepsKeys: Bool
    /// More settings, as on the command line of the server.
    private let settings: [String]

    /// Starts a server. Blocks.
    ///
    /// - Parameter keepsKeys: Whether it has its keys after a restart. If not, it says so.
    package static func started(keepsKeys: Bool = true, settings: [String] = []) throws -> PostgreSQLServer {
        let server = try PostgreSQLServer(keepsKeys: keepsKeys, settings: settings)
        try server.takeData(of: try template.get())
        try server.launch()
        return server
    }

    private init(keepsKeys: Bool, settings: [String] = []) throws {
        process = try ServerProcess()
        self.keepsKeys = keepsKeys
        self.settings = (keepsKeys ? [] : ["-c", "fsync=off"]) + settings
    }

    package func url(user: String, database: String) -> String {
        "postgres://\(user)@127.0.0.1:\(port)/\(database)"
    }

    private static let template = Result { try makeTemplate() }

    private static func makeTemplate() throws -> PostgreSQLServer {
        let server = try PostgreSQLServer(keepsKeys: true)
        try ServerProcess.run([
            program("initdb"), "-D", server.data, "-U", "admin", "--auth-local=trust", "--auth-host=scram-sha-256",
            "--no-sync", "--encoding=UTF8", "--locale=C", "--wal-segsize=1",
        ])
        try server.launch()
        try server.administrate("CREATE DATABASE locks", in: "postgres")
        try server.administrate("CREATE ROLE client LOGIN; CREATE ROLE poor LOGIN")
        let script = try server.writeScript(SQLUser.all.map { "ALTER ROLE \($0.name) PASSWORD '\($0.password)'" })
        try server.administrate("\\include '\(script)'")
        _ = try SQLTable.make(at: try NodeAddress(server.url(user: SQLUser.admin.login)))
        try server.administrate("GRANT SELECT, INSERT, UPDATE, DELETE ON redlock TO client")
        server.process.end(by: SIGINT)
        return server
    }

    package static let programs = ["postgres", "initdb", "psql"].map(program)
    package static let client = program("psql")

    /// Prefers a server in PATH to Debian's, which is not there.
    private static func program(_ name: String) -> String {
        func hasServer(_ folder: Substring) -> Bool {
            ["postgres", "initdb", "psql"].allSatisfy { unsafe access("\(folder)/\($0)", X_OK) == 0 }
        }
        let folders = (environmentVariable("PATH") ?? "").split(separator: ":")
        if let folder = folders.first(where: hasServer) {
            return "\(folder)/\(name)"
        }
        let versions = (Files.names(in: "/usr/lib/postgresql") ?? []).compactMap { Int($0) }
        return versions.max().map { "/usr/lib/postgresql/\($0)/bin/\(name)" } ?? name
    }

    package func launch() throws {
        try process.start(
            [
                Self.program("postgres"), "-D", data, "-p", String(port), "-c", "listen_addresses=127.0.0.1",
                "-c", "unix_socket_directories=\(process.folder)", "-c", "dynamic_shared_memory_type=mmap",
                "-c", "max_connections=200", "-c", "shared_buffers=16MB",
            ] + settings
        ) { (try? administrate("SELECT 1", in: "postgres")) != nil }
        // A killed server would leave its segment behind, and no server can start once the kernel's table is full. A
        // segment that is marked for removal lasts until its last process has ended.
        shmctl(try sharedMemoryID(), IPC_RMID, nil)
    }

    /// The ID of the running server's System V shared memory segment, which ends the seventh line of its lock file.
    package func sharedMemoryID() throws -> Int32 {
        let file = "\(data)/postmaster.pid"
        let line = Files.text(of: file)?.split(separator: "\n", omittingEmptySubsequences: false).dropFirst(6).first
        guard let id = line?.split(separator: " ").last.flatMap({ Int32($0) }) else {
            throw ServerProcess.Failure(description: "\(file) names no shared memory segment")
        }
        return id
    }

    /// Starts a server that replicates this one. Blocks.
    ///
    /// - Parameter isStreaming: If false, it waits for an archive that stays empty.
    package func startedStandby(isStreaming: Bool = true) throws -> PostgreSQLServer {
        let archive = ["-c", "primary_conninfo=", "-c", "restore_command=false"]
        let server = try PostgreSQLServer(keepsKeys: true, settings: isStreaming ? [] : archive)
        try ServerProcess.run([
            Self.program("pg_basebackup"), "-h", process.folder, "-p", String(port), "-U", "admin", "-D",
            server.data, "--write-recovery-conf", "--checkpoint=fast",
        ])
        try server.launch()
        return server
    }

    /// Stops this server, and gives it the history of another one that was its standby. Blocks.
    package func rewind(to source: PostgreSQLServer) throws {
        // Only then does the source show its new timeline.
        try source.administrate("CHECKPOINT")
        process.end(by: SIGINT)
        try ServerProcess.run([
            Self.program("pg_rewind"), "-D", data, "--no-sync", "--source-server",
            "host=\(source.process.folder) port=\(source.port) user=admin dbname=postgres",
        ])
    }

    @discardableResult
    package func administrate(_ text: String, in database: String) throws -> String {
        let output = try ServerProcess.run([
            "env", "PGOPTIONS=-c default_transaction_read_only=off", Self.program("psql"), "-X", "-q", "-A", "-t",
            "-v", "ON_ERROR_STOP=1", "-h", process.folder, "-p", String(port), "-U", "admin", "-d", database, "-c",
            text,
        ])
        return Self.rows(output)
    }
}

extension PostgreSQLServer {
    package static var now: String { "clock_timestamp()" }

    package func kill() {
        process.end(by: SIGKILL)
        if !keepsKeys { try? takeData(of: Self.template.get()) }
    }
}
#endif
