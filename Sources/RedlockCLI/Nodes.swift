package import CommandSupport
import NodeLinks
import Platform
import Redlock
import RedlockRedis

/// The nodes of a subcommand, from options or from the environment.
package enum Nodes {
    static let variable = "REDLOCK_NODES"

    static let options = [
        Option("node", .text("URL"), "a node's URL; repeat for each node (REDLOCK_NODES)"),
        Option("nodes-file", .input("FILE"), "a file with a node's URL on each line"),
        Option("tls-ca", .input("FILE"), "CA certificates for rediss:// nodes (the system's)"),
        Option("tls-cert", .input("FILE"), "client certificate for rediss:// nodes"),
        Option("tls-key", .input("FILE"), "the key of --tls-cert, without a passphrase"),
        Option("tls-name", .text("HOST"), "name in the nodes' certificates (the URL's host)"),
        Option("partitions", .text("COUNT"), "hash slots to use on a cluster (REDLOCK_PARTITIONS)").unlisted,
        .missing("nodes", "write --node URL for each node, or --nodes-file FILE"),
    ]

    /// The same for a help text that has no room to list them all.
    static let shortOptions = options.map { $0.name == "node" ? $0 : $0.unlisted }

    /// The settings for nodes whose URLs have none of their own.
    static func tls(_ arguments: Arguments) throws(UsageError) -> Redlock.Configuration.TLS {
        var tls = Redlock.Configuration.TLS()
        tls.authorities = arguments.value("tls-ca")
        tls.certificate = arguments.value("tls-cert")
        tls.key = arguments.value("tls-key")
        tls.serverName = arguments.value("tls-name")
        guard (tls.certificate == nil) == (tls.key == nil) else {
            throw UsageError("give both --tls-cert and --tls-key, or neither")
        }
        return tls
    }

    /// The keys of each partition, by `--key-prefix` and `--partitions`.
    static func keySpaces(_ arguments: Arguments) throws(UsageError) -> [KeySpace] {
        let variable = unsafe getenv("REDLOCK_PARTITIONS").map { unsafe String(cString: $0) }
        guard let usual = variable?.isEmpty == false ? variable.flatMap({ Int($0) }) : 1 else {
            throw UsageError("REDLOCK_PARTITIONS is not a whole number")
        }
        var configuration = Redlock.Configuration()
        configuration.keyPrefixBytes = arguments.bytes("key-prefix") ?? []
        configuration.partitions = try arguments.number("partitions", Partition.counts, otherwise: usual)
        do { try configuration.checkPartitions() } catch { throw UsageError(error.message) }
        return Partition.all(configuration.partitions).map {
            KeySpace(prefix: configuration.keyPrefixBytes, partition: $0)
        }
    }

    static func urls(_ arguments: Arguments) throws(UsageError) -> [String] {
        let given = try given(arguments)
        if let path = arguments.value("nodes-file") {
            guard given.isEmpty else { throw UsageError("give either --node or --nodes-file") }
            let nodes = try split(NodesFile.list(at: path), named: "--nodes-file")
            guard !nodes.isEmpty else { throw UsageError("--nodes-file has no node; write a URL on each line") }
            return nodes
        }
        let nodes = try given.isEmpty ? ofEnvironment : given
        guard !nodes.isEmpty else {
            throw UsageError(
                "no nodes: give --node redis://host:port for each node, or set REDLOCK_NODES, or give --nodes-file")
        }
        return nodes
    }

    /// The nodes from the option `--node`.
    package static func given(_ arguments: Arguments) throws(UsageError) -> [String] {
        let given = arguments.values("node")
        // The error does not repeat the list, because it may contain passwords.
        guard !given.contains(where: isList) else {
            throw UsageError("--node takes one URL: repeat it for each node, or set REDLOCK_NODES to the whole list")
        }
        return given
    }

    /// Whether the text is a list. A comma may be part of a password or of a path, and it stands between the members of a
    /// cluster. A line break is part of no URL.
    private static func isList(_ text: String) -> Bool {
        // Split bytes, not characters: a carriage return with a newline is one character.
        if text.utf8.split(whereSeparator: { [0x09, 0x0a, 0x0d].contains($0) }).count > 1 { return true }
        if text.split(separator: "|").dropFirst().contains(where: { $0.contains("://") }) { return true }
        let parts = text.split(separator: ",", omittingEmptySubsequences: false)
        guard parts.count > 1 else { return false }
        let host = text.split(separator: "@", omittingEmptySubsequences: false).last!
        let mayHaveComma = text.hasPrefix("unix:") || NodeAddress.hasMembers(text)
        return parts.dropFirst().contains { $0.contains("://") } || !mayHaveComma && host.contains(",")
    }

    /// The nodes from REDLOCK_NODES; none if it is not set.
    package static var ofEnvironment: [String] {
        get throws(UsageError) {
            guard let value = unsafe getenv(variable) else { return [] }
            guard let list = unsafe String(validatingCString: value) else {
                throw UsageError("\(variable) is not UTF-8 text")
            }
            return try split(list, named: variable)
        }
    }

    private static func split(_ list: String, named name: String) throws(UsageError) -> [String] {
        do { return try Redlock.nodes(inList: list, named: name) } catch { throw UsageError(error.message) }
    }
}
