/// What all links of a client to one cluster have seen of its data. The engine knows only the revisions of its looks.
final class EtcdMemory {
    /// How many identities are remembered as ended.
    static let endedNames = 16

    private var latest: (name: String, cluster: String, revision: Int64)?
    /// Identities that were replaced, or whose revision went back. Data that has one of them is a copy, however far it has caught up.
    private var ended: [String] = []

    /// Notes what a linearizable request has found. Returns false if that data has lost writes.
    ///
    /// - Parameter cluster: Its ID. If the address leads to another cluster, the data of the first may be well.
    func admits(_ name: String, of cluster: String, revision: Int64) -> Bool {
        guard !ended.contains(name) else { return false }
        if let latest, latest.cluster == cluster, latest.name != name || revision < latest.revision {
            ended = ended.suffix(Self.endedNames - 1) + [latest.name]
        }
        latest = ended.contains(name) ? nil : (name, cluster, revision)
        return latest != nil
    }
}
