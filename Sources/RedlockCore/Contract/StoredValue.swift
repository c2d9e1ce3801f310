/// What a node keeps under the key of a lock.
///
/// An exclusive lock of this library is `OWNER` or `OWNER LABEL`: 40 hexadecimal digits, and the name of its holder in at
/// most ``Limits/labelBytes`` bytes of printable ASCII. Anybody may have written the value: a longer label is cut, and
/// must be escaped before people see it.
package enum StoredValue: Hashable, Sendable {
    /// The label is empty if the holder does not name itself.
    case lock(OwnerID, label: String)
    /// Readers, or holders of permits. The key only names the kind; the holders are stored separately.
    case sharedHolders(Want, [SharedHolder])
    /// Nobody holds the lock. The node keeps it for the head of its wait queue.
    case reserved
    /// The value of another client.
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

    /// The value while readers hold the resource.
    package static let readers = "redlock:readers"
    /// The number of permits follows.
    package static let permitsPrefix = "redlock:permits "
    /// The order of the head follows.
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
        return (ownerID, cut(label.dropFirst()))
    }

    /// The text of a label or of another client's value, cut to the length of a label.
    package static func cut(_ bytes: some Collection<UInt8>) -> String {
        String(decoding: bytes.prefix(Limits.labelBytes), as: UTF8.self) + (bytes.count > Limits.labelBytes ? "…" : "")
    }

    private static func permits(in text: String) -> Int? {
        guard text.utf8.starts(with: permitsPrefix.utf8),
            let count = Int(text.dropFirst(permitsPrefix.count))
        else { return nil }
        return (1...Limits.permits).contains(count) ? count : nil
    }

    /// Whose key it is, one value for each holder.
    package var holders: [StoredValue] {
        switch self {
        case .sharedHolders(_, let sharedHolders): sharedHolders.map { .lock($0.ownerID, label: $0.label) }
        case .reserved: []
        case .lock, .other: [self]
        }
    }

    /// The owner ID and the label of one holder; nil for shared holders, a reservation, and the value of another client.
    package var owner: (ownerID: OwnerID, label: String)? {
        switch self {
        case .lock(let ownerID, let label): (ownerID, label)
        case .sharedHolders, .reserved, .other: nil
        }
    }
}
