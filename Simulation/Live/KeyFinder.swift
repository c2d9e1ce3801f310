internal import RedlockServers

/// Finds the keys under which another library keeps its locks on one node.
///
/// Most libraries put a prefix before the name, and some keep a counter or a queue beside the lock. The servers are private, so *the key
/// of a lock is the shortest one that has contained its name, and keys with an expiry come first.*
struct KeyFinder {
    private struct Candidate {
        let key: String
        let hasExpiry: Bool

        func isBetter(than other: Candidate) -> Bool {
            hasExpiry == other.hasExpiry ? key.count < other.key.count : hasExpiry
        }
    }

    private var best: [Int: Candidate] = [:]

    func key(of resource: Int) -> String { best[resource]?.key ?? LiveKeys.key(of: resource) }

    mutating func search(on client: BlockingClient) {
        guard case .array(let keys) = client.command("KEYS", LiveKeys.pattern) else { return }
        for case .string(let key) in keys {
            guard let resource = LiveKeys.resource(in: key), case .integer(let left) = client.command("PTTL", key)
            else { continue }
            let candidate = Candidate(key: key, hasExpiry: left >= 0)
            if best[resource].map(candidate.isBetter) ?? true { best[resource] = candidate }
        }
    }
}
