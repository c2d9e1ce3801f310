internal import RedlockCore
internal import RedlockIO

/// Ensures that all clients of a cluster use the same number of partitions. Otherwise they would lock different keys
/// for the same resource.
///
/// The rule: *the first client stores its number in a key, and every client checks it before using a partition.*
///
/// If the key's shard does not respond, a client may still use a partition that has a data-loss marker. The marker
/// shows that the partition has passed this check before.
enum PartitionCheck {
    enum State {
        case due
        /// The check was sent, but got no reply.
        case unanswered
        case passed
    }

    enum Verdict: Equatable {
        case same
        case other(reason: String)
        case unknown(ConnectionFailure)
    }

    /// Returns the commands that store the number of partitions (`SET NX`) and read it back (`GET`).
    ///
    /// - Parameter isReadOnly: Whether to omit the `SET NX`.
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
            let error = all.compactMap(\.errorText).first
            return .unknown(
                ConnectionFailure(
                    "key \(Partition.countKey): \(error ?? "not a number")",
                    kind: all.contains(where: \.isDenial) ? .denied : .notReady))
        }
    }
}
