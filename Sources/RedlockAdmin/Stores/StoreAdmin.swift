internal import Redlock
internal import RedlockCore
internal import RedlockIO
internal import RedlockRedis

/// What an operator's commands do on one node that a lock client cannot. Every call blocks the calling thread.
///
/// Locks, job records and the data-loss marker need nothing from here: they go through the client's transport, which is
/// the same for all stores.
protocol StoreAdmin {
    /// Asks the server for its state and settings. Changes nothing.
    func report(for examination: Examination, until deadline: Int64) throws(ProbeFailure) -> ServerReport

    /// Passes the keys that begin with the search's prefix to `receive`, page by page, until that returns false. On a
    /// cluster, each key begins with `tag`. A store that other programs share leaves out the keys that the search would
    /// not select. A replica is refused, because it may lack keys.
    ///
    /// - Returns: The reason why keys may be missing; nil if there is none.
    func scan(for search: KeySearch, receive: (_ keys: [[UInt8]], _ tag: [UInt8]) -> Bool) -> String?

    /// The SQL that creates the table of the locks; nil for a store that needs none.
    var tableDefinition: String? { get }

    /// Creates, migrates or repairs that table. Returns what was done, and whether the table shows earlier use.
    func prepareTable() throws -> (note: String, wasUsed: Bool)?
}

extension StoreAdmin {
    var tableDefinition: String? { nil }

    func prepareTable() -> (note: String, wasUsed: Bool)? { nil }
}

extension NodeAddress {
    var admin: any StoreAdmin {
        switch store {
        #if Etcd
        case .etcd: EtcdAdmin(address: self)
        #endif
        #if PostgreSQL || MySQL
        case .postgreSQL, .mariaDB: SQLAdmin(address: self)
        #endif
        // The URL of a store whose trait is missing has been refused.
        default: RedisAdmin(address: self)
        }
    }
}

extension Redlock.Configuration {
    /// The layout of the keys of each partition.
    var keySpaces: [KeySpace] { Partition.all(partitions).map { KeySpace(prefix: keyPrefixBytes, partition: $0) } }
}
