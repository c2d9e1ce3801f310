import Redlock
import RedlockCommandSupport
import RedlockIO
import RedlockPlatform
import RedlockRedis
import RedlockSettings

/// Reads a subcommand's node list and connection settings from options or from the environment.
enum NodeOptions {
    static let variable = "REDLOCK_NODES"

    /// The options that specify the nodes and the keys under which locks are stored.
    static let options = [
        Option("config", value: .input("FILE"), help: "read the variables below from FILE (\(Variables.usualFile))")
            .orVariable(
                "REDLOCK_CONFIG"),
        Option("node", value: .text("URL"), help: "a node; repeat for each node").orVariable(
            variable, hasPassword: hasPassword),
        Option("key-prefix", value: .bytes("TEXT"), help: "prefix for all keys").orVariable(
            "REDLOCK_KEY_PREFIX"),
        Option("partitions", value: .text("COUNT"), help: "hash slots to use on a cluster (1)").orVariable(
            "REDLOCK_PARTITIONS"),
        Option("tls-ca", value: .input("FILE"), help: "use TLS, and trust these CAs").orVariable("REDLOCK_TLS_CA"),
        Option("tls-cert", value: .input("FILE"), help: "use TLS with this client certificate").orVariable(
            "REDLOCK_TLS_CERT"),
        Option("tls-key", value: .input("FILE"), help: "private key for --tls-cert, unencrypted").orVariable(
            "REDLOCK_TLS_KEY"),
        .missing("nodes", replacement: "use --node URL for each node, or set REDLOCK_NODES"),
    ].under(heading)
    static let heading = "Settings that all clients share"

    /// Builds a client configuration from the arguments. Settings for which the subcommand has no option keep their
    /// defaults.
    static func configuration(_ arguments: Arguments) throws(UsageError) -> Redlock.Configuration {
        var configuration = Redlock.Configuration()
        configuration.logsWarnings = false
        do { try configuration.apply { arguments.setting($0.rawValue) } } catch { throw UsageError(error.description) }
        return configuration
    }

    static func list(_ arguments: Arguments) throws(UsageError) -> Redlock.NodeList {
        let nodes = try given(arguments)
        guard nodes != Redlock.NodeList([]) else {
            throw UsageError(
                "no nodes: pass --node redis://host:port for each node, or set REDLOCK_NODES in the environment or in \(Variables.usualFile)"
            )
        }
        return nodes
    }

    static func nodes(_ arguments: Arguments) throws -> NodeLists {
        do {
            let nodes = try list(arguments)
            return try NodeLists(nodes.urls, replacing: nodes.oldURLs, tls: try configuration(arguments).tls.settings)
        } catch let error as NodeAddress.ParseError {
            throw UsageError("\(error)")
        }
    }

    /// Returns the nodes from `--node`, or else from REDLOCK_NODES.
    private static func given(_ arguments: Arguments) throws(UsageError) -> Redlock.NodeList {
        let given = arguments.values("node")
        if arguments.source(of: "node") == variable { return try split(given[0]) }
        // The error message does not quote the URLs, because they may contain passwords.
        guard !given.contains(where: isList) else {
            throw UsageError("--node takes one URL: repeat it for each node, or set REDLOCK_NODES to the whole list")
        }
        return Redlock.NodeList(given)
    }

    /// Whether the text is a list of URLs rather than a single URL. A comma is no proof of a list: one URL can have
    /// commas in its password, in its path, or between its hosts.
    private static func isList(_ text: String) -> Bool {
        // Split bytes, not characters, because Swift treats CR LF as a single `Character`.
        if text.utf8.split(whereSeparator: { [0x09, 0x0a, 0x0d].contains($0) }).count > 1 { return true }
        if text.split(separator: "|").dropFirst().contains(where: { $0.contains("://") }) { return true }
        let parts = text.split(separator: ",", omittingEmptySubsequences: false)
        let host = text.split(separator: "@", omittingEmptySubsequences: false).last!
        let mayHaveComma = text.hasPrefix("unix:") || NodeAddress.hasMembers(text)
        return parts.dropFirst().contains { $0.contains("://") } || !mayHaveComma && host.contains(",")
    }

    private static func hasPassword(in list: String) -> Bool {
        guard let nodes = try? split(list) else { return false }
        return (nodes.urls + (nodes.oldURLs ?? [])).compactMap { try? NodeAddress($0) }.contains(where: \.hasPassword)
    }

    private static func split(_ list: String) throws(UsageError) -> Redlock.NodeList {
        do { return try Redlock.nodes(inList: list, named: variable) } catch { throw UsageError(error.message) }
    }
}
