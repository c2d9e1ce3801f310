/// What a follower knows about the holder of a lock.
package enum Leadership: Hashable, Sendable {
    /// One lease is on a quorum.
    case leader(Leader)
    /// No lease can be on a quorum, whatever the nodes without a trusted answer have.
    case noLeader
    case unknown

    package struct Leader: Hashable, Sendable {
        package let ownerID: OwnerID
        package let label: String
        package var announcement: Announcement?
    }

    package var leader: Leader? { if case .leader(let leader) = self { leader } else { nil } }
}
