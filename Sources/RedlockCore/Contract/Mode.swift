/// What a lock excludes. It travels with the request and with each of its commands.
package enum Mode: Hashable, Sendable {
    /// One holder at a time.
    case exclusive
    /// Any number of holders, but none beside an exclusive one.
    case shared
    /// One holder for each of `count` permits, counted from zero. Which permit a request gets is chosen for each attempt.
    case permit(UInt16, of: UInt16)
    /// One holder at a time of several resources, of all of them or of none. The key is a ``NameList``.
    case several

    /// Whether others can hold the resource beside a holder in this mode. A node then has an entry for each holder, beside the key.
    package var hasSharedHolders: Bool {
        switch self {
        case .exclusive, .several: false
        case .shared, .permit: true
        }
    }

    /// For messages.
    package var name: String {
        switch self {
        case .exclusive: "an exclusive lock"
        case .shared: "a shared lock"
        case .permit: "a permit"
        case .several: "a multi-resource lock"
        }
    }
}

/// A mode as a node keeps it: what a request in a wait queue waits for, and what shared holders hold.
///
/// Readers pass readers, and requests for permits pass each other while there are enough.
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

    /// Reads the ``description``.
    package init(_ word: some StringProtocol) {
        self = UInt16(word).map { .permit(of: $0) } ?? (word == "r" ? .share : .whole)
    }

    /// The word for it in a wait queue.
    package var description: String {
        switch self {
        case .whole: "x"
        case .share: "r"
        case .permit(let count): String(count)
        }
    }

    /// A mode whose release frees it.
    package var mode: Mode {
        switch self {
        case .whole: .exclusive
        case .share: .shared
        case .permit(let count): .permit(0, of: count)
        }
    }

    /// Whether both can be held at the same time. Each permit is a lock of its own, so the number of permits may differ.
    package func canShare(with other: Want) -> Bool {
        switch (self, other) {
        case (.share, .share), (.permit, .permit): true
        default: false
        }
    }

    /// Nil unless it is a permit.
    package var permits: Int? { if case .permit(let count) = self { Int(count) } else { nil } }
}
