/// The identity that an instance shares with those that follow it by ``Redlock/replacingNodes(with:keeping:)``.
///
/// Their locks exclude each other, so a task that holds a lock by one of them must not wait for it by another.
final class Lineage: Sendable {}
