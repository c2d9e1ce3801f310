/// The value that a node stores under the key of a lock.
///
/// For an exclusive lock, the value is `OWNER` or `OWNER LABEL`. `OWNER` is the owner ID in 40 hexadecimal digits.
/// `LABEL` is the holder's name, in at most ``Limits/labelBytes`` bytes of printable ASCII. A leader's
/// ``Announcement`` may follow.
///
/// A label that is read from a node cannot be trusted, because any program may have written it. It is truncated if it
/// is too long, and must be escaped before it is displayed.
package enum StoredValue: Hashable, Sendable {
    /// An exclusive lock. The label is empty if the holder has not set one.
    case lock(OwnerID, label: String)
    /// A lock held by readers or by permit holders. The key's value names only the kind of lock. The holders are stored
    /// separately.
    case sharedHolders(Want, [SharedHolder])
    /// Nobody holds the lock, but the node reserves it for the first waiter in the wait queue.
    case reserved
    /// A value in none of the formats above, such as one that another program has written.
    case other([UInt8])

    /// A reader, or the holder of a permit.
    package struct SharedHolder: Hashable, Sendable {
        package var ownerID: OwnerID
        package var label: String

        package init(ownerID: OwnerID, label: String = "") {
            self.ownerID = ownerID
            self.label = label
        }
    }

    /// The key's value while readers hold the resource.
    package static let readers = "redlock:readers"
    /// The prefix of a semaphore's value. A semaphore with three permits has the value `redlock:permits 3`.
    package static let permitsPrefix = "redlock:permits "
    /// The prefix of the key's value while the lock is reserved for a waiter. The rest of the value is that waiter's
    /// ``WaitQueue/Order``.
    package static let reservedPrefix = "redlock:reserved "

    package init(_ bytes: [UInt8]) {
        let text = String(decoding: bytes, as: UTF8.self)
        if let (ownerID, label) = Self.owner(bytes[...]) {
            self = .lock(ownerID, label: label)
        } else if text == Self.readers {
            self = .sharedHolders(.share, [])
        } else if let count = Self.permits(in: text) {
            self = .sharedHolders(.permit(of: UInt16(count)), [])
        } else if text.utf8.starts(with: Self.reservedPrefix.utf8) {
            self = .reserved
        } else {
            self = .other(bytes)
        }
    }

    private static func owner(_ bytes: ArraySlice<UInt8>) -> (OwnerID, label: String)? {
        let label = bytes.dropFirst(OwnerID.digits)
        guard let ownerID = OwnerID(bytes.prefix(OwnerID.digits)), label.isEmpty || label.first == 0x20 else {
            return nil
        }
        let announced = Announcement(endOf: label)?.stored.utf8.count ?? 0
        return (ownerID, cut(label.dropFirst().dropLast(announced)))
    }

    /// Decodes a label or another program's value as text, truncated to the maximum length of a label.
    package static func cut(_ bytes: some Collection<UInt8>) -> String {
        String(decoding: bytes.prefix(Limits.labelBytes), as: UTF8.self) + (bytes.count > Limits.labelBytes ? "…" : "")
    }

    private static func permits(in text: String) -> Int? {
        guard text.utf8.starts(with: permitsPrefix.utf8),
            let count = Int(text.dropFirst(permitsPrefix.count))
        else { return nil }
        return (1...Limits.permits).contains(count) ? count : nil
    }

    /// The holders of the key. Each reader or permit holder becomes a separate `.lock` value.
    package var holders: [StoredValue] {
        switch self {
        case .sharedHolders(_, let sharedHolders): sharedHolders.map { .lock($0.ownerID, label: $0.label) }
        case .reserved: []
        case .lock, .other: [self]
        }
    }

    /// The owner ID and the label of an exclusive lock; nil for shared holders, a reservation, or another program's
    /// value.
    package var owner: (ownerID: OwnerID, label: String)? {
        switch self {
        case .lock(let ownerID, let label): (ownerID, label)
        case .sharedHolders, .reserved, .other: nil
        }
    }
}
