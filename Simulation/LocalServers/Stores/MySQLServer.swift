#if MySQL
internal import RedlockIO
internal import RedlockPlatform
internal import RedlockSQL

/// A real MariaDB or MySQL server with a table for locks.
package final class MySQLServer: LocalSQLServer {
    package enum Product: Sendable {
        case mariaDB
        case mySQL

        var daemon: String {
            switch self {
            // Often not in the PATH of users.
            case .mariaDB: unsafe access("/usr/sbin/mariadbd", X_OK) == 0 ? "/usr/sbin/mariadbd" : "mariadbd"
            // Where MySQL's own packages for all distributions install it.
            case .mySQL: "/usr/local/mysql/bin/mysqld"
            }
        }

        package var isInstalled: Bool { unsafe self == .mariaDB || access(daemon, X_OK) == 0 }

        /// The value for this product.
        package func callAsFunction<Value>(mariaDB: Value, mySQL: Value) -> Value { self == .mariaDB ? mariaDB : mySQL }
    }

    package static let mariaDBPrograms = [Product.mariaDB.daemon, "mariadb-install-db", "mariadb"]

    package let process: ServerProcess
    package let product: Product
    private let keepsKeys: Bool
    /// More settings, as on the command line of the server.
    private let settings: [String]
    /// A second in which the server was running already.
    private let startedBy = Locked(0)

    private var socket: String { "\(process.folder)/socket" }

    /// Starts a server. Blocks.
    ///
    /// - Parameter keepsKeys: Whether it has its keys after a restart. If not, it says so.
    package static func started(
        _ product: Product, keepsKeys: Bool = true, settings: [String] = []
    ) throws -> MySQLServer {
        let server = try MySQLServer(product, keepsKeys: keepsKeys, settings: settings)
        try server.takeData(of: try template(of: product))
        try server.launch()
        return server
    }

    private init(_ product: Product, keepsKeys: Bool, settings: [String] = []) throws {
        self.product = product
        process = try ServerProcess()
        self.keepsKeys = keepsKeys
        self.settings = settings + (keepsKeys ? [] : ["--innodb-flush-log-at-trx-commit=0"])
    }

    package func url(user: String, database: String) -> String {
        "mysql://\(user)@127.0.0.1:\(port)/\(database)"
    }

    private static let mariaDB = Result { try makeTemplate(of: .mariaDB) }
    private static let mySQL = Result { try makeTemplate(of: .mySQL) }

    private static func template(of product: Product) throws -> MySQLServer {
        try product(mariaDB: mariaDB, mySQL: mySQL).get()
    }

    private static func makeTemplate(of product: Product) throws -> MySQLServer {
        let server = try MySQLServer(product, keepsKeys: true)
        try ServerProcess.run(
            product(
                mariaDB: [
                    "mariadb-install-db", "--no-defaults", "--datadir=\(server.data)",
                    "--auth-root-authentication-method=normal", "--skip-test-db", "--innodb-log-file-size=4M",
                ],
                mySQL: [
                    product.daemon, "--no-defaults", "--datadir=\(server.data)", "--initialize-insecure",
                    "--innodb-redo-log-capacity=8M",
                ]))
        // Root has no password, so it may use only the socket. With --skip-name-resolve, root@localhost means just
        // that.
        let script = try server.writeScript(
            ["DROP USER IF EXISTS root@'127.0.0.1'"]
                + SQLUser.all.map { "CREATE USER \($0.name)@'%' IDENTIFIED BY '\($0.password)'" })
        try server.launch(with: ["--init-file=\(script)"])
        try server.administrate("CREATE DATABASE locks", in: "mysql")
        try server.administrate("GRANT ALL ON locks.* TO admin@'%'; GRANT REPLICATION SLAVE ON *.* TO admin@'%'")
        _ = try SQLTable.make(at: try NodeAddress(server.url(user: SQLUser.admin.login)))
        try server.administrate("GRANT SELECT, INSERT, UPDATE, DELETE ON redlock TO client@'%'")
        server.process.end(by: SIGTERM)
        // Each server makes its own name.
        _ = unsafe unlink("\(server.data)/auto.cnf")
        return server
    }

    package func launch() throws { try launch(with: settings) }

    private func launch(with settings: [String]) throws {
        try process.start(
            [
                product.daemon, "--no-defaults", "--datadir=\(data)", "--socket=\(socket)", "--port=\(port)",
                "--bind-address=127.0.0.1", "--pid-file=\(process.folder)/pid", "--innodb-buffer-pool-size=8M",
                "--max-connections=200", "--server-id=\(port)", "--tmpdir=\(process.folder)", "--skip-name-resolve",
            ]
                + product(
                    mariaDB: ["--innodb-log-file-size=4M"],
                    mySQL: ["--innodb-redo-log-capacity=8M", "--mysqlx=OFF", "--performance-schema=OFF"])
                + settings
        ) { (try? administrate("SELECT 1", in: "mysql")) != nil }
        startedBy.withLock { $0 = time(nil) }
    }

    @discardableResult
    package func administrate(_ text: String, in database: String) throws -> String {
        let output = try ServerProcess.run([
            "mariadb", "--no-defaults", "--skip-column-names", "--batch", "--socket=\(socket)", "--user=root",
            "--database=\(database)", "--execute=\(text)",
        ])
        return Self.rows(output)
    }
}

extension MySQLServer {
    package static var now: String { "UTC_TIMESTAMP(6)" }

    package func kill() {
        // The server tells its start in whole seconds: after a restart within the same second, it would seem to be the
        // same.
        while time(nil) <= startedBy.withLock({ $0 }) { usleep(10_000) }
        process.end(by: SIGKILL)
        if !keepsKeys { try? takeData(of: Self.template(of: product)) }
    }
}
#endif
