import RedlockCore
import RedlockTestSupport
import Testing

/// The simulator runs on the node model. This suite is why its results hold for real servers.
@Suite(
    "Every store against the node model",
    .enabled(if: !Sanitizer.isActive, "servers cannot preload a sanitized clock shim"), .throttled(.servers))
struct ContractTests {
    /// Every answer that the contract allows for each verb.
    private static let answers: Set = [
        "acquire granted", "acquire tooLow", "acquire refused", "acquire failed", "extend granted", "extend refused",
        "extend missing", "repair repaired",
        "repair granted", "repair refused", "raise granted", "raise tooLow", "raise refused", "raise missing",
        "release released", "release granted", "release refused", "release missing", "ask key",
        "keepPlace refused", "keepPlace missing", "holder", "waiter", "announcement",
    ]

    /// The further reasons for a refusal, on stores that have all kinds of locks.
    private static let obstacles: Set = ["name", "permitTaken"]

    /// Slow with the package traits: each store starts twice, and a key of etcd takes 10 s to expire.
    @Test(
        "Each store gives two clients the same replies as the model, across clock changes and a restart",
        arguments: Product.installed)
    func sameAnswers(product: Product) async throws {
        let missing = try await onOwnThread {
            let subject = try product.start()
            let comparison = try Comparison(subject, seed: isThorough ? 2 : 1)
            let isSample = subject.capabilities.hasAllModes && !hasSlowTests
            let all = subject.capabilities.hasAllModes ? (isThorough ? 4_000 : 1_500) : 500
            let batches = isSample ? 200 : all
            try comparison.run(batches: batches)
            try comparison.restart()
            try comparison.run(batches: batches)
            try comparison.runCrowds(batches: isSample ? 4 : 40)
            // A sample need not reach every kind of answer.
            guard !isSample else { return Set<String>() }
            return Self.answers.union(subject.capabilities.hasAllModes ? Self.obstacles : []).subtracting(
                comparison.seen)
        }
        #expect(missing == [])
    }
}
