/// The kind of a lock, which determines who else can hold the resource at the same time. Each request and each command
/// has a mode.
package enum Mode: Hashable, Sendable {
    /// One holder at a time.
    case exclusive
    /// Any number of shared holders, but never together with an exclusive holder.
    case shared
    /// One permit of a semaphore. For example, `.permit(0, of: 3)` is the first of three permits. Each permit has one
    /// holder, and each attempt chooses the permit to ask for.
    case permit(UInt16, of: UInt16)
    /// An exclusive lock on several resources, acquired either all together or not at all. The key is a ``NameList``.
    case several

    /// Whether several clients can hold the resource in this mode at the same time. If so, a node stores an entry for
    /// each holder in addition to the key.
    package var hasSharedHolders: Bool {
        switch self {
        case .exclusive, .several: false
        case .shared, .permit: true
        }
    }

    /// The name of the mode, for use in messages.
    package var name: String {
        switch self {
        case .exclusive: "an exclusive lock"
        case .shared: "a shared lock"
        case .permit: "a permit"
        case .several: "a multi-resource lock"
        }
    }
}

/// The kind of access that a client wants: exclusive, shared, or a semaphore permit. A node stores this simplified
/// ``Mode`` for each waiter and each shared holder.
///
/// In the node's wait queue, a reader may overtake other readers. Waiters for a semaphore may overtake each other if
/// enough permits are free.
package enum Want: Hashable, Sendable, CustomStringConvertible {
    case whole
    case share
    case permit(of: UInt16)

    package init(_ mode: Mode) {
        switch mode {
        case .exclusive, .several: self = .whole
        case .shared: self = .share
        case .permit(_, let count): self = .permit(of: count)
        }
    }

    /// Parses the mode in a wait queue entry.
    package init(_ word: some StringProtocol) {
        self = UInt16(word).map { .permit(of: $0) } ?? (word == "r" ? .share : .whole)
    }

    /// The text that represents this mode in a wait queue entry.
    package var description: String {
        switch self {
        case .whole: "x"
        case .share: "r"
        case .permit(let count): String(count)
        }
    }

    /// The ``Mode`` to use in a command that releases a holder of this kind.
    package var mode: Mode {
        switch self {
        case .whole: .exclusive
        case .share: .shared
        case .permit(let count): .permit(0, of: count)
        }
    }

    /// Whether locks in these two modes can be held at the same time. Two readers can coexist. So can two holders of
    /// semaphore permits, even if they disagree about the semaphore's size.
    package func canShare(with other: Want) -> Bool {
        switch (self, other) {
        case (.share, .share), (.permit, .permit): true
        default: false
        }
    }

    /// The semaphore's number of permits; nil for the other modes.
    package var permits: Int? { if case .permit(let count) = self { Int(count) } else { nil } }
}
