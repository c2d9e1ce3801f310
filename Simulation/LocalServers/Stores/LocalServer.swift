internal import RedlockPlatform

/// A SQL or etcd server on this machine. Only one thread at a time may start or stop the server.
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
/// The accounts of a ``LocalSQLServer``.
///
/// Every user of this machine can reach the server's port, and an administrator can run programs through the server. So
/// each account has its own random password, which lasts as long as this process.
package struct SQLUser: Sendable {
    /// May use the table, and no more.
    package static let client = SQLUser(name: "client")
    /// Has no permissions.
    package static let poor = SQLUser(name: "poor")
    /// May create tables.
    package static let admin = SQLUser(name: "admin")
    static let all = [client, poor, admin]

    package let name: String
    package let password = String(UInt64.random(in: 0 ... .max), radix: 36)

    /// The name and the password, as in a URL.
    package var login: String { "\(name):\(password)" }
}

/// A SQL server with a table for locks, and the accounts of ``SQLUser``.
package protocol LocalSQLServer: LocalServer {
    /// The expression for the server's time.
    static var now: String { get }

    func url(user: String, database: String) -> String
    /// Carries statements out as an administrator. Returns the values of the rows, each in a line of its own.
    @discardableResult func administrate(_ text: String, in database: String) throws -> String
}

extension LocalSQLServer {
    package var data: String { "\(process.folder)/data" }
    package var url: String { url(user: SQLUser.client.login) }

    package func url(user: String) -> String { url(user: user, database: "locks") }

    @discardableResult
    package func administrate(_ text: String) throws -> String { try administrate(text, in: "locks") }

    package var keyCount: Int? {
        (try? administrate("SELECT count(*) FROM redlock WHERE expires > \(Self.now)")).flatMap { Int($0) }
    }

    /// Writes statements to a file that only the server's user can reach, and returns its path. A command line would
    /// show their passwords to all users.
    func writeScript(_ statements: [String]) throws -> String {
        let path = "\(process.folder)/script.sql"
        let text = statements.map { $0 + ";\n" }.joined()
        try Files.write(text, to: path)
        try ServerProcess.handOver(path)
        return path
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
