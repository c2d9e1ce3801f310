import RedlockServers
import Testing

/// How the clients of a test reach its servers.
enum Wire: Sendable, CustomTestStringConvertible {
    case plain
    case tls

    var testDescription: String { "\(self)" }

    /// The wires that this build has.
    static let tested: [Wire] = {
        #if TLS
        [.plain, .tls]
        #else
        [.plain]
        #endif
    }()

    /// Throw-away certificates for a cluster; nil for a plain wire.
    var certificates: ((_ folder: String) throws -> LocalTLS)? {
        self == .tls ? { folder in try LocalTLS(in: folder) } : nil
    }
}

extension LocalCluster {
    func urls(by wire: Wire) -> [String] { wire == .tls ? secureURLs : urls }
}
