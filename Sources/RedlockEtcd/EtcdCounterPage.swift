internal import RedlockCore
internal import RedlockJSON

/// A page of fencing counters, read together with the ``LowWaterMark``, and the request that deletes the old ones.
///
/// A counter is not attached to an etcd lease, because etcd would then delete it without raising the mark.
struct EtcdCounterPage {
    /// The number of counters in a page. Their deletion must not exceed etcd's limit on operations in a transaction.
    static let size = EtcdQueue.commandsPerTransaction

    let counters: [EtcdPair]
    /// The low-water mark; nil if it is malformed or implausible.
    let mark: Int64?

    /// Returns the transaction that reads the counters whose keys follow `cursor`.
    static func request(after cursor: [UInt8]) -> JSON {
        let page = EtcdRequest.range(
            EtcdKeys.counter(cursor + [0]), to: EtcdKeys.end(of: EtcdKeys.counters), limit: size)
        return EtcdRequest.transaction(success: [
            EtcdRequest.range(EtcdKeys.lowWaterMark), .record(["request_range": page]),
        ])
    }

    /// Reads the result of ``request(after:)``.
    init(_ result: JSON) {
        let stored = EtcdCommandPlan.token(of: result.responses.first?.pair?.value ?? EtcdCommandPlan.text(of: 0))
        mark = stored.flatMap { $0 <= LowWaterMark.highest ? $0 : nil }
        let pairs = result.responses.last?["response_range"]?.elements(of: "kvs") ?? []
        counters = pairs.prefix(Self.size).compactMap { EtcdPair($0) }
    }

    /// The cursor of the next page; nil if this page is the last.
    var next: [UInt8]? { counters.count == Self.size ? counters.last.map(Self.name) : nil }

    static func counters(in counters: [EtcdPair], upTo horizon: Int64) -> [EtcdPair] {
        counters.filter { EtcdCommandPlan.token(of: $0.value).map { $0 <= horizon } == true }
    }

    /// Returns the transaction that raises the mark to `horizon`, and deletes these counters, which must not exceed it.
    /// A counter that has changed, or whose lock is held, is kept. The results after the first tell which were deleted.
    static func deletion(of counters: [EtcdPair], upTo horizon: Int64) -> JSON {
        let bound = EtcdCommandPlan.text(of: horizon)
        let raise = EtcdRequest.transaction(
            if: [EtcdRequest.value(of: EtcdKeys.lowWaterMark, is: .greater, value: bound)], success: [],
            else: [EtcdRequest.put(EtcdKeys.lowWaterMark, value: bound)])
        let deletions = counters.map { counter in
            let isUnchanged = EtcdRequest.value(of: counter.key, is: .equal, value: counter.value)
            return EtcdRequest.transaction(
                if: [isUnchanged, EtcdRequest.isMissing(EtcdKeys.lock(Self.name(of: counter)))],
                success: [EtcdRequest.delete(counter.key)])
        }
        return EtcdRequest.transaction(success: ([raise] + deletions).map(EtcdRequest.nested))
    }

    private static func name(of counter: EtcdPair) -> [UInt8] { Array(counter.key.dropFirst(EtcdKeys.counters.count)) }
}
