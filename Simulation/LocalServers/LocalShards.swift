/// A Redis Cluster on this machine. All functions block.
package final class LocalShards: Sendable {
    /// The first primaries, and then a replica of each.
    package let servers: LocalCluster

    /// The URL of one member.
    package var url: String { servers.urls[0] }

    /// - Parameter nodeTimeout: How long a primary must be silent before a failover, in milliseconds.
    package init(
        shards: Int = 3, hasReplicas: Bool = false, nodeTimeout: Int = 600_000,
        persistence: LocalNode.Persistence = .none,
        options: [String] = [], launcher: [String] = [], tls: ((_ folder: String) throws -> LocalTLS)? = nil
    ) throws {
        let settings = [
            "--cluster-enabled", "yes", "--cluster-node-timeout", "\(nodeTimeout)", "--repl-diskless-sync-delay", "0",
        ]
        servers = try LocalCluster(
            nodes: shards * (hasReplicas ? 2 : 1), persistence: persistence, options: settings + options,
            launcher: launcher, tls: tls)
        let nodes = servers.nodes
        for (index, node) in nodes.enumerated() {
            if index < shards {
                node.command(
                    "CLUSTER", "ADDSLOTSRANGE", "\(index * 16_384 / shards)", "\((index + 1) * 16_384 / shards - 1)")
            }
            node.command("CLUSTER", "SET-CONFIG-EPOCH", "\(index + 1)")
        }
        for (index, node) in nodes.enumerated() {
            for other in nodes[..<index] {
                node.command("CLUSTER", "MEET", "127.0.0.1", "\(other.tlsPort ?? other.port)")
            }
        }
        for (primary, replica) in zip(nodes, nodes[shards...]) {
            try waitUntil("a replica knows its primary") {
                replica.command("CLUSTER", "REPLICATE", primary.id) == .status("OK")
            }
        }
        try waitUntilWhole(replicas: nodes.count - shards)
    }

    /// Waits until all members serve, and know so many replicas that are in step.
    package func waitUntilWhole(replicas: Int = 0) throws {
        try waitUntil("the cluster is ready") {
            servers.nodes.allSatisfy { node in
                node.text("CLUSTER", "INFO").contains("cluster_state:ok")
                    && !node.text("INFO", "replication").contains("master_link_status:down")
                    && node.knownReplicas >= replicas
            }
        }
    }

    package var primaries: [LocalNode] {
        servers.nodes.filter { $0.text("INFO", "replication").contains("role:master") }
    }

    /// The primary that serves the key.
    package func owner(of key: String) throws -> LocalNode {
        var owner: LocalNode?
        try waitUntil("a member serves \(key)") {
            owner = servers.nodes.first { if case .integer? = $0.command("EXISTS", key) { true } else { false } }
            return owner != nil
        }
        return owner!
    }

    package func replica(of primary: LocalNode) -> LocalNode? {
        servers.nodes.first { $0.text("INFO", "replication").contains("master_port:\(primary.port)\r\n") }
    }

    /// Moves the slot of a key to another primary, key by key, as `redis-cli --cluster reshard` does.
    ///
    /// - Returns: A function that ends the move. Until it is called, the keys are on a server that does not own their
    ///   slot.
    package func beginToMove(slotOf key: String) throws -> @Sendable () -> Void {
        let source = try owner(of: key)
        let primaries = primaries
        guard case .integer(let slot)? = source.command("CLUSTER", "KEYSLOT", key),
            let target = primaries.filter({ $0 !== source }).randomElement()
        else { throw LocalNode.StartError(description: "the slot of \(key) cannot be moved") }
        target.command("CLUSTER", "SETSLOT", "\(slot)", "IMPORTING", source.id)
        source.command("CLUSTER", "SETSLOT", "\(slot)", "MIGRATING", target.id)
        try waitUntil("all keys have moved") {
            guard case .array(let keys)? = source.command("CLUSTER", "GETKEYSINSLOT", "\(slot)", "100") else {
                return false
            }
            for case .string(let key) in keys {
                source.command("MIGRATE", "127.0.0.1", "\(target.port)", key, "0", "5000")
            }
            return keys.isEmpty
        }
        return {
            for node in [target, source] + primaries {
                node.command("CLUSTER", "SETSLOT", "\(slot)", "NODE", target.id)
            }
        }
    }
}

extension LocalNode {
    fileprivate var id: String { text("CLUSTER", "MYID") }

    /// The replicas whose primary this member knows. It takes no part in the failover of any other.
    fileprivate var knownReplicas: Int {
        text("CLUSTER", "NODES").split(separator: "\n").count { $0.contains("slave") && !$0.contains("slave - ") }
    }
}
