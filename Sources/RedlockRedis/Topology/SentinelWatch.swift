internal import RedlockCore

/// Whether the Sentinels may be promoting a replica that the primary no longer lists.
///
/// A client gives a missing replica up after two minutes, but the Sentinels may still promote it. If the client is then cut off together
/// with the primary, nothing on its open connection would show that. The rule: *while no majority of the Sentinels confirms the primary,
/// every replica that they know counts as listed.* Lookups use open connections, so a quota on new ones does not make them fail.
struct SentinelWatch {
    /// How long a lookup may take before it counts as failed, in nanoseconds.
    private static let patience: Int64 = 1_000_000_000

    private var knownReplicas = 0
    /// The start of the first lookup since a majority last confirmed the primary; nil if there was none.
    private var askedSince: Int64?

    mutating func beginLookup(at now: Int64) { askedSince = askedSince ?? now }

    mutating func record(_ servers: Servers) {
        knownReplicas = servers.knownReplicas
        if !servers.isCutOff { askedSince = nil }
    }

    /// Adds the replicas that are missing from the answers to probes, as lagging ones.
    func completing(_ answers: [Answer], at now: @autoclosure () -> Int64) -> [Answer] {
        guard let askedSince, askedSince + Self.patience <= now() else { return answers }
        return answers.map { answer in
            guard case .identity(.server(var facts)) = answer else { return answer }
            let shown = facts.replicas ?? .init(following: 0)
            facts.replicas = .init(following: shown.following, lagging: max(shown.listed, knownReplicas) - shown.following)
            return .identity(.server(facts))
        }
    }
}
