internal import RedlockCore
internal import RedlockIO

/// A SQL server that is a node, and what differs between stores.
struct SQLServer {
    /// The `token` of the table's version row, whose key is empty and so is no resource. That row's `number` is the low-water mark of
    /// the fencing counters, and its `holder` is the ``DataLossMarker``.
    static let tableVersion = "redlock table version 2"
    /// Without the key, two clients could each insert a row for one lock.
    static let keyMissing = "the table redlock has no primary key; run ALTER TABLE redlock ADD PRIMARY KEY (resource)"
    static let versionRowMissing = "the table redlock has been emptied; run `redlock init` to repair it"
    static let locked =
        "another session has locked the row or the table for too long; if it is a backup, exclude the table redlock"

    var address: NodeAddress
    #if PostgreSQL
    private let postgreSQL: SQLConnector<PostgreSQLHandle>
    #endif
    #if MySQL
    private let mySQL: SQLConnector<MySQLHandle>
    #endif

    /// - Parameter name: The name of its connections; nil for that of the program.
    init(_ address: NodeAddress, name: String?, loop: EventLoop) {
        self.address = address
        let name = name ?? "redlock"
        #if PostgreSQL
        postgreSQL = SQLConnector(loop: loop) { address throws(DialFailure) in try .connect(to: address, name: name) }
        #endif
        #if MySQL
        mySQL = SQLConnector(loop: loop) { address throws(DialFailure) in try .connect(to: address, name: name) }
        #endif
    }

    var store: Store { address.store }

    func connection(_ loop: EventLoop, isForPrimaryCheck: Bool, _ handler: @escaping (SQLEvent) -> Void)
        -> any SQLConnection
    {
        #if PostgreSQL
        if store == .postgreSQL {
            return PostgreSQLConnection(
                to: address, by: postgreSQL, loop: loop, isForPrimaryCheck: isForPrimaryCheck, handler: handler)
        }
        #endif
        #if MySQL
        if store == .mariaDB { return MySQLConnection(to: address, by: mySQL, loop: loop, handler: handler) }
        #endif
        preconditionFailure("this build does not support the store")
    }
}
