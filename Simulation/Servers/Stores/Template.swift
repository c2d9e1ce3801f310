#if PostgreSQL || MySQL
internal import RedlockPlatform

/// The data of a stopped server with the table, which other servers copy.
struct Template: Sendable {
    /// The folder with the data.
    let data: String
    /// Keeps the folder; nil if it is shared.
    private let server: (any LocalSQLServer)?

    /// Making a template takes seconds. So processes share them in the folder that REDLOCK_TEMPLATES names, if it is set.
    init(_ name: String, make: () throws -> any LocalSQLServer) throws {
        guard let folder = environmentVariable("REDLOCK_TEMPLATES") else {
            let server = try make()
            data = server.data
            self.server = server
            return
        }
        data = "\(folder)/\(name)"
        server = nil
        // One process makes it, and the others wait.
        let file = unsafe open("\(data).lock", O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        guard file >= 0 else { throw ServerProcess.Failure(description: "\(data).lock cannot be opened") }
        defer { close(file) }
        flock(file, LOCK_EX)
        guard unsafe access(data, F_OK) != 0 else { return }
        // The server's folder is removed with the server.
        try withExtendedLifetime(try make()) { [data] in _ = try ServerProcess.run(["mv", $0.data, data]) }
    }
}
#endif
