internal import RedlockPlatform

/// A server of another store than Redis, on this machine. Only one thread at a time starts or ends it.
package protocol LocalServer: AnyObject, Sendable {
    var process: ServerProcess { get }
    /// The URL of a client, which may use the locks and no more.
    var url: String { get }
    /// The number of locks' keys; nil if the server does not answer.
    var keyCount: Int? { get }

    /// Starts the server on its data, and waits until it answers. Blocks.
    func launch() throws
    /// Ends the server at once.
    func kill()
}

extension LocalServer {
    package var port: UInt16 { process.port }
    package var name: String { "127.0.0.1:\(port)" }

    package func pause() { process.pause() }
    package func resume() { process.signalAll(SIGCONT) }
}

#if PostgreSQL || MySQL
/// Its user `client` may use the table and no more, `poor` has no permissions, and `admin` may create tables. Their password is `secret`.
package protocol LocalSQLServer: LocalServer {
    /// The expression for the server's time.
    static var now: String { get }

    func url(user: String, database: String) -> String
    /// Carries statements out as an administrator. Returns the values of the rows, each in a line of its own.
    @discardableResult func administrate(_ text: String, in database: String) throws -> String
}

extension LocalSQLServer {
    package var data: String { "\(process.folder)/data" }
    package var url: String { url(user: "client:secret") }

    package func url(user: String) -> String { url(user: user, database: "locks") }

    @discardableResult
    package func administrate(_ text: String) throws -> String { try administrate(text, in: "locks") }

    package var keyCount: Int? {
        (try? administrate("SELECT count(*) FROM redlock WHERE expires > \(Self.now)")).flatMap { Int($0) }
    }

    /// Replaces the data of this server, which is stopped.
    func takeData(of template: some LocalSQLServer) throws {
        _ = try? ServerProcess.run(["rm", "-r", data])
        try ServerProcess.run(["cp", "-r", "--sparse=always", template.data, data])
    }

    /// The values that a client program printed, without the last, empty line.
    static func rows(_ output: String) -> String {
        String(output.split(separator: "\n", omittingEmptySubsequences: false).dropLast().joined(separator: "\n"))
    }
}
#endif
