import RedlockAdmin
import RedlockIO
import RedlockRedis
import RedlockServers
import RedlockTestSupport

/// Declares nodes of any store empty, as `redlock init --never-used` does, so that they grant at once with the
/// quarantine on.
///
/// The functions that start servers call this, unless they get `isInitialized: false`. Each key prefix and each
/// database has its own data-loss marker, so a test that uses one calls this again. Unlike the command, this function
/// also accepts nodes that are in use.
func initialize(_ urls: [String], keyPrefix: String = "", partitions: Int = 1) async throws {
    let keySpaces = Partition.all(partitions).map { KeySpace(prefix: Array(keyPrefix.utf8), partition: $0) }
    try await onOwnThread {
        for url in urls {
            for editor in try MarkerEditor.all(of: NodeAddress(url), keySpaces: keySpaces, for: .locks) {
                try editor.declareEmpty()
            }
        }
    }
}

#if Etcd
extension EtcdServer {
    /// Starts the members of one cluster, and declares it empty. On a busy machine, it may be electing a leader.
    static func startMembers(_ count: Int) async throws -> [EtcdServer] {
        let members = try await onOwnThread { Result { try startedMembers(count) } }.get()
        try await eventually("it has a leader") { (try? await initialize([members[0].url])) != nil }
        return members
    }
}
#endif
