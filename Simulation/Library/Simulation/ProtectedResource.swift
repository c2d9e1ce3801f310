/// The resource that lock holders write to. The resource rejects a write whose fencing token is lower than the highest
/// token so far, and accepts every write without a token.
struct ProtectedResource: Sendable {
    /// The highest fencing token of a write so far, for each resource.
    private var highestTokens: [Int64]
    /// Set by a mutant: the resource does not compare tokens.
    private let acceptsLower: Bool

    init(resources: Int, acceptsLower: Bool) {
        highestTokens = Array(repeating: 0, count: resources)
        self.acceptsLower = acceptsLower
    }

    mutating func take(_ write: PendingWrite, timeline: inout Timeline) {
        timeline.record(
            .writeArrived(
                grant: write.grant, checkedAt: write.checkedAt,
                isAccepted: accepts(write.fencingToken, resource: write.resource))
        )
    }

    private mutating func accepts(_ token: Int64?, resource: Int) -> Bool {
        guard let token else { return true }
        if token < highestTokens[resource], !acceptsLower { return false }
        highestTokens[resource] = max(highestTokens[resource], token)
        return true
    }
}
