/// What all links of a client to one cluster have seen of its data. The engine knows only the revisions of its looks.
final class EtcdMemory {
    /// How many identities are remembered as ended.
    static let endedNames = 16

    private var latest: (name: String, revision: Int64)?
    /// Identities that were replaced, or whose revision went back. Only a copy can have one of them, however far it has caught up.
    private var ended: [String] = []

    /// Notes what a linearizable request has found. Returns false if that data has lost writes.
    func admits(_ name: String, revision: Int64) -> Bool {
        guard !ended.contains(name) else { return false }
        if let latest, latest.name != name || revision < latest.revision {
            ended = ended.suffix(Self.endedNames - 1) + [latest.name]
        }
        latest = ended.contains(name) ? nil : (name, revision)
        return latest != nil
    }
}
