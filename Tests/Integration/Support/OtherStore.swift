#if PostgreSQL || MySQL || Etcd
import RedlockServers
import Testing

/// The stores of this build other than Redis.
enum OtherStore: Sendable, CustomTestStringConvertible {
    #if PostgreSQL || MySQL
    case sql(SQLStore)
    #endif
    #if Etcd
    case etcd
    #endif

    static let all: [OtherStore] = {
        var all: [OtherStore] = []
        #if PostgreSQL || MySQL
        all += SQLStore.allCases.map { .sql($0) }
        #endif
        #if Etcd
        all.append(.etcd)
        #endif
        return all
    }()

    var testDescription: String {
        switch self {
        #if PostgreSQL || MySQL
        case .sql(let store): return store.testDescription
        #endif
        #if Etcd
        case .etcd: return "on etcd"
        #endif
        }
    }

    /// Starts a server that speaks TLS.
    func start(certificate: String, key: String) async throws -> any StoreServer {
        let server: any StoreServer
        switch self {
        #if PostgreSQL || MySQL
        case .sql(let store):
            server = try await store.start(
                settings: store(
                    postgreSQL: ["-c", "ssl=on", "-c", "ssl_cert_file=\(certificate)", "-c", "ssl_key_file=\(key)"],
                    mariaDB: ["--ssl-cert=\(certificate)", "--ssl-key=\(key)"]), isInitialized: false)
        #endif
        #if Etcd
        case .etcd:
            server = try await EtcdServer.start(
                settings: ["--cert-file=\(certificate)", "--key-file=\(key)"], isInitialized: false)
        #endif
        }
        try await initialize(["\(server.url)?accept-any-certificate=unsafe"])
        return server
    }

    /// MySQL makes itself a certificate unless it is told not to.
    func startWithoutTLS() async throws -> any StoreServer {
        #if MySQL
        if case .sql(.mySQL) = self { return try await SQLStore.mySQL.start(settings: ["--tls-version="]) }
        #endif
        return try await start()
    }

    func start(isInitialized: Bool = true) async throws -> any StoreServer {
        switch self {
        #if PostgreSQL || MySQL
        case .sql(let store): return try await store.start(isInitialized: isInitialized)
        #endif
        #if Etcd
        case .etcd: return try await EtcdServer.start(isInitialized: isInitialized)
        #endif
        }
    }
}
#endif
