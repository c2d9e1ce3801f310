internal import RedlockServers

/// Finds the keys under which another library keeps its locks.
///
/// Most libraries put a prefix before the name, and some keep a counter beside the lock. The servers are private, so *of the keys that
/// contain a lock's name, the first to disappear is the lock*, and all other locks have keys of the same form. Until then, the shortest is watched.
struct KeyFinder {
    /// The key of any one lock.
    private var example: String
    private var isCertain: Bool
    /// The keys that the last search has found, shortest first.
    private var present: [String] = []

    /// - Parameter example: The key of a lock, if an earlier run has shown it.
    init(example: String?) {
        self.example = example ?? LiveKeys.key(of: 0)
        isCertain = example != nil
    }

    func key(of resource: Int) -> String {
        example.replacing(LiveKeys.key(of: LiveKeys.resource(in: example) ?? 0), with: LiveKeys.key(of: resource))
    }

    mutating func search(on client: BlockingClient) {
        guard !isCertain, case .array(let answers) = client.command("KEYS", LiveKeys.pattern) else { return }
        let gone = present.first { !answers.contains(.string($0)) }
        present = []
        for case .string(let key) in answers { present.append(key) }
        present.sort { $0.count < $1.count }
        example = gone ?? present.first ?? example
        isCertain = gone != nil
    }
}
