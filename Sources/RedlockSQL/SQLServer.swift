internal import NodeLinks
internal import RedlockCore

/// A SQL server that is a node, and what differs between stores.
struct SQLServer {
    /// The table's first line: its key is empty, so it is no resource. Its number is the floor of all fencing numbers.
    static let tableVersion = "redlock table version 1"

    let address: NodeAddress
    /// The name of its connections on the server.
    let name: String
    /// For connections of one kind: there is one at a time.
    private let resolver: Resolver
    #if MySQL
    private let dialler: MySQLDialler
    #endif

    /// - Parameter name: The name of its connections; nil for that of the program.
    init(_ address: NodeAddress, name: String?, loop: EventLoop) {
        self.address = address
        self.name = name ?? "redlock"
        resolver = Resolver(address.endpoint, loop: loop)
        #if MySQL
        dialler = MySQLDialler(address, name: self.name, loop: loop)
        #endif
    }

    var store: Store { address.store }

    /// Whether it tells clients of a release.
    var notifies: Bool { store.capabilities.hasChannels }

    func connection(_ loop: EventLoop, _ handler: @escaping (SQLEvent) -> Void) -> any SQLConnection {
        #if PostgreSQL
        if store == .postgreSQL {
            return PostgreSQLConnection(to: address, name: name, loop: loop, resolver: resolver, handler: handler)
        }
        #endif
        #if MySQL
        if store == .mariaDB { return MySQLConnection(by: dialler, loop: loop, handler: handler) }
        #endif
        preconditionFailure("the URL of a store that is not built in is refused")
    }

    /// The server has no table for locks, or one that this version cannot use.
    struct Unfit: Error {
        let reason: String
    }

    static func greeting(_ values: [String?]) throws(Unfit) -> Greeting {
        guard case let version?? = values.first else {
            throw Unfit(reason: "the table redlock lacks its first line; drop it, and make it by `redlock init`")
        }
        guard version == tableVersion else {
            throw Unfit(reason: "the table redlock is of another version; this client needs '\(tableVersion)'")
        }
        return try SQLFacts.greeting(Array(values.dropFirst()))
    }
}
