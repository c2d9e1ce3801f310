import RedlockAdmin
import RedlockCommandSupport
import RedlockCore
import RedlockIO
import RedlockJSON
import RedlockRedis

// The JSON output of `redlock doctor`. Values that a node does not report are omitted.

extension Diagnosis {
    /// The name of the JSON format.
    private static let schema = "redlock-doctor"
    /// The version of the JSON format. Increment it if the meaning of a field changes, but not if a field is added.
    private static let schemaVersion = 1

    var json: String {
        var object = JSON()
        object.add("schema", value: Self.schema)
        object.add("version", value: Self.schemaVersion)
        object.add("redlock", value: version)
        object.add("time", value: WallClock.text)
        object.add("verdict", value: verdict.rawValue)
        object.add("exit_code", value: exitCode)
        object.add("key_prefix", value: keyPrefix ?? "")
        object.add("quorum", value: quorum)
        object.add("voting", value: voting)
        object.add("tolerates", value: tolerates)
        object.add("spare_nodes", value: toleratesMore)
        object.add("nodes", values: reports.map { $0.json(votes: votes($0.node)) })
        object.add("findings", values: findings.map(\.json))
        return object.text
    }
}

extension Finding {
    fileprivate var json: JSON {
        var object = JSON()
        object.add("severity", value: severity.rawValue)
        object.add("code", value: code.rawValue)
        object.add("nodes", values: nodes)
        object.add("costs_vote", value: costsVote)
        object.add("seen", value: seen)
        object.add("risk", value: risk)
        object.add("change", value: change)
        return object
    }
}

extension NodeReport {
    fileprivate func json(votes: Bool) -> JSON {
        var object = JSON()
        object.add("node", value: node)
        object.add("reachable", value: server != nil)
        object.add("votes", value: votes)
        server?.add(to: &object)
        return object
    }
}

extension ServerReport {
    fileprivate func add(to object: inout JSON) {
        object.add("round_trip_us", value: roundTrip.median.microseconds)
        object.add("longest_round_trip_us", value: roundTrip.longest.microseconds)
        object.add("server", value: version?.product)
        object.add("server_version", value: version?.numbers.map(String.init).joined(separator: "."))
        object.add("mode", value: mode?.rawValue)
        if let isReplica { object.add("role", value: isReplica ? "replica" : "master") }
        object.add("replicas", value: replicas)
        object.add("run_id", value: runID)
        object.add("uptime_us", value: uptime?.microseconds)
        object.add("quarantine_left_us", value: quarantineLeft.microseconds)
        object.add("appendonly", value: persistence.keepsLog)
        object.add("appendfsync", value: persistence.fsync)
        object.add("maxmemory_policy", value: memory.policy)
        object.add("maxmemory_bytes", value: memory.limit)
        object.add("used_memory_bytes", value: memory.used)
        object.add("evicted_keys", value: memory.evictedKeys)
        object.add("clock_offset_us", value: clock?.offset.microseconds)
        object.add("clock_uncertainty_us", value: clock?.uncertainty.microseconds)
        object.add("missing_permissions", values: missingPermissions.map(\.permission.rule))
        object.add("tls", value: security?.json)
        object.add("loop_share", value: loop?.share)
        object.add("loop_share_is_recent", value: loop?.isRecent)
    }
}

extension ServerReport.Security {
    fileprivate var json: JSON {
        var object = JSON()
        object.add("protocol", value: peer.version)
        object.add("cipher", value: peer.cipher)
        object.add("names", value: peer.names)
        let chain = zip(peer.chain, timesLeft).map { certificate, left in
            var object = JSON()
            object.add("subject", value: certificate.subject)
            object.add("seconds_left", value: Int(left.count / 1_000_000_000))
            return object
        }
        object.add("chain", values: chain)
        object.add("plain_port", value: plainPort)
        return object
    }
}

extension Nanoseconds {
    fileprivate var microseconds: Int { Int(count / 1_000) }
}
