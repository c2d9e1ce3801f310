import Redlock
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite(.throttled(.tasks))
struct PartitionTests {
    @Test(
        "Names that are locked together need the same hash tag",
        arguments: [
            (["{a}1", "{a}2"], true), (["{a}1", "{b}2"], false), (["{a}1", "}"], false), (["1", "2"], false),
        ])
    func hashTags(names: [String], isValid: Bool) async throws {
        var configuration = Redlock.Configuration()
        configuration.partitions = 4
        try await Redlock.withClient(nodes: InMemoryNodes(1), configuration: configuration) { redlock in
            do {
                try await redlock.withLock(names, waitingUpTo: .seconds(60)) { _ in #expect(isValid) }
            } catch RedlockError.invalidArgument {
                #expect(!isValid)
            }
        }
    }
}
