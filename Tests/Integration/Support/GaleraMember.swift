#if MySQL
import RedlockPlatform
import RedlockServers
import RedlockTestSupport

/// A MariaDB server that is a member of a Galera cluster.
struct GaleraMember {
    private static let provider = "/usr/lib/galera/libgalera_smm.so"
    static let isInstalled = unsafe access(provider, R_OK) == 0

    let server: MySQLServer
    /// The port of the group, and two ports for transfers of data.
    let ports: [UInt16]

    /// Starts the first member of a new cluster, or one that joins `other`.
    ///
    /// - Parameter weight: The member's votes in a partition.
    init(joining other: GaleraMember? = nil, weight: Int = 1) async throws {
        ports = try (0..<3).map { _ in try FreePorts.next() }
        let addresses = ports.map { "127.0.0.1:\($0)" }
        let options = "gmcast.listen_addr=tcp://\(addresses[0]);ist.recv_addr=\(addresses[1]);gcache.size=4M"
        server = try await MySQLServer.start(
            .mariaDB,
            settings: [
                "--binlog-format=ROW", "--innodb-autoinc-lock-mode=2", "--wsrep-on=ON",
                "--wsrep-provider=\(Self.provider)", "--wsrep-provider-options=\(options);pc.weight=\(weight)",
                "--wsrep-cluster-address=gcomm://\(other.map { "127.0.0.1:\($0.ports[0])" } ?? "")",
                "--wsrep-node-address=\(addresses[0])", "--wsrep-sst-receive-address=\(addresses[2])",
            ], isInitialized: false)
    }
}
#endif
