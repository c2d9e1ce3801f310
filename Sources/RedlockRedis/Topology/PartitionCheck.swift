internal import RedlockCore
internal import RedlockIO

/// Keeps clients with different numbers of partitions off a cluster, because they would lock different keys for one name.
///
/// The rule: *the first client stores its number in one key, and every client compares that key before it uses a partition.* A
/// partition that has a record has passed the check before, so it is also used while the shard with that key does not answer.
enum PartitionCheck {
    enum State {
        case due
        /// It has begun, and there was no answer.
        case unanswered
        case passed
    }

    enum Verdict: Equatable {
        case same
        case other(reason: String)
        case unknown(ConnectionFailure)
    }

    /// - Parameter isReadOnly: Whether the client stores no number.
    static func questions(_ keys: KeySpace, isReadOnly: Bool) -> [[[UInt8]]] {
        let store = ["SET"].words + [keys.partitionCount] + [String(keys.partition.count), "NX"].words
        return (isReadOnly ? [] : [store]) + [["GET"].words + [keys.partitionCount]]
    }

    static func verdict(_ replies: Result<[Reply], ConnectionFailure>, keys: KeySpace) -> Verdict {
        let all: [Reply]
        do { all = try replies.get() } catch { return .unknown(error) }
        switch all.last {
        case .text(String(keys.partition.count)): return .same
        case .null where all.count == 1: return .same
        case .text(let text):
            let count = InfoText.printable(text)
            return .other(
                reason:
                    "this cluster uses --partitions \(count), but this client uses \(keys.partition.count); "
                    + "use the same number for all clients")
        default:
            let error = all.lazy.compactMap { if case .error(let text) = $0 { text } else { nil } }.first
            return .unknown(
                ConnectionFailure(
                    "key \(Partition.countKey): \(error ?? "not a number")",
                    kind: all.contains(where: \.isDenial) ? .denied : .notReady))
        }
    }
}
