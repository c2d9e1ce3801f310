internal import RedlockPlatform
internal import RedlockRedis
package import RedlockSettings
internal import RedlockText

extension Redlock {
    /// Creates a client with the settings that the command `redlock` reads, so that both use the same locks.
    ///
    /// ```swift
    /// let redlock = try Redlock.fromEnvironment { $0.maximumHold = .seconds(3_600) }
    /// ```
    ///
    /// Each variable is taken from the environment, or else from /etc/redlock.conf or the file that `REDLOCK_CONFIG`
    /// names. `REDLOCK_NODES` is required, in the syntax of ``nodes(inList:named:)``. The others are
    /// `REDLOCK_KEY_PREFIX`, `REDLOCK_PARTITIONS`, `REDLOCK_TTL`, `REDLOCK_QUARANTINE`, `REDLOCK_NODE_TIMEOUT`,
    /// `REDLOCK_CONNECT_TIMEOUT`, `REDLOCK_TLS_CA`, `REDLOCK_TLS_CERT` and `REDLOCK_TLS_KEY`. A time is a number of
    /// seconds, or has a unit: `500ms`, `1.5m`.
    ///
    /// - Parameter adjust: Changes the configuration after the variables have been applied.
    /// - Throws: ``RedlockError`` with the code `invalidArgument` if there are no nodes, a value is wrong, or the file
    ///   cannot be read; or with the code `system`, like the initializer.
    public static func fromEnvironment(_ adjust: (inout Configuration) -> Void = { _ in }) throws(RedlockError)
        -> Redlock
    {
        var (nodes, configuration) = try settings(in: Variables.ofProcess)
        adjust(&configuration)
        return try Redlock(nodes: nodes, configuration: configuration)
    }

    package static func settings(in environment: @escaping (String) -> [UInt8]?) throws(RedlockError)
        -> (nodes: NodeList, configuration: Configuration)
    {
        var configuration = Configuration()
        let list: SettingText?
        do throws(SettingError) {
            let known = Set(SharedSetting.allCases.map(\.variable) + [Variables.fileVariable])
            let variables = try Variables(known: known, environment: environment)
            try configuration.apply { variables[$0.variable] }
            list = variables[SharedSetting.nodes.variable]
        } catch {
            throw RedlockError(.invalidArgument, error.description)
        }
        guard let list else {
            throw RedlockError(
                .invalidArgument,
                "no nodes: set REDLOCK_NODES=redis://host:port in the environment or in \(Variables.usualFile)")
        }
        return (try nodes(inList: list.text, named: list.source), configuration)
    }
}

/// A setting that the `redlock` command and the library parse with the same code.
package enum SharedSetting: String, CaseIterable {
    case nodes
    case keyPrefix = "key-prefix"
    case partitions
    case ttl
    case quarantine
    case nodeTimeout = "node-timeout"
    case connectTimeout = "connect-timeout"
    case tlsAuthorities = "tls-ca"
    case tlsCertificate = "tls-cert"
    case tlsKey = "tls-key"

    /// The name of the environment variable, such as `REDLOCK_KEY_PREFIX` for the option `--key-prefix`.
    package var variable: String { "REDLOCK_" + rawValue.uppercased().split(separator: "-").joined(separator: "_") }
}

extension Redlock.Configuration {
    /// Applies the settings that `given` returns, except the node list. A missing TLS setting is reset to nil. Any
    /// other missing setting keeps its current value.
    package mutating func apply(_ given: (SharedSetting) -> SettingText?) throws(SettingError) {
        keyPrefixBytes = try given(.keyPrefix)?.keyPrefix() ?? keyPrefixBytes
        partitions = try given(.partitions)?.number(in: Partition.counts) ?? partitions
        ttl = try given(.ttl)?.time(in: Self.ttlLimits) ?? ttl
        quarantine = try given(.quarantine)?.quarantine() ?? quarantine
        nodeTimeout = try given(.nodeTimeout)?.time(in: Self.nodeTimeoutLimits) ?? nodeTimeout
        connectTimeout = try given(.connectTimeout)?.time(in: Self.nodeTimeoutLimits) ?? connectTimeout
        tls = TLS(
            authorities: given(.tlsAuthorities)?.text, certificate: given(.tlsCertificate)?.text,
            key: given(.tlsKey)?.text)
        guard (tls.certificate == nil) == (tls.key == nil) else {
            throw SettingError(
                "--tls-cert and --tls-key must be used together, and so must REDLOCK_TLS_CERT and REDLOCK_TLS_KEY")
        }
        do { try checkPartitions() } catch { throw SettingError(error.message) }
    }
}

extension SettingText {
    fileprivate func quarantine() throws(SettingError) -> Redlock.Configuration.Quarantine {
        guard text != "off" else { return .off }
        guard let length = try? time(in: Redlock.Configuration.quarantineLimits) else {
            throw SettingError("\(source) is '\(text.withoutCredentials)'; it must be off, or a time from 1s to 25h")
        }
        return .fixed(length)
    }
}
