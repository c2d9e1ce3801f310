/// What a leader tells its followers: the fencing token of its term, and a text.
///
/// It is the end of the lock's value, so it expires and is released together with the lock. The token is known only
/// after the grant. The rule: *every renewal and repair of the lease writes the announcement, unless the key has it
/// already. A node that writes or releases an announcement notifies the followers.*
///
/// It is a class, so that it takes only one word in the commands of all other locks.
package final class Announcement: Hashable, Sendable {
    /// Separates the announcement from the label, which is printable.
    private static let separator = UInt8(ascii: "\t")

    package let fencingToken: Int64
    /// The text in Base64, because the SQL table stores only ASCII.
    package let encodedText: String

    package init(fencingToken: Int64, encodedText: String) {
        self.fencingToken = fencingToken
        self.encodedText = encodedText
    }

    /// Parses the end of a lock's value; returns nil if the value has no valid announcement.
    convenience init?(endOf value: ArraySlice<UInt8>) {
        guard let start = value.firstIndex(of: Self.separator) else { return nil }
        let parts = value[(start + 1)...].split(separator: UInt8(ascii: ":"), omittingEmptySubsequences: false)
        guard parts.count == 2, parts[1].count <= (Limits.announcedBytes + 2) / 3 * 4,
            let token = Int64(String(decoding: parts[0], as: UTF8.self)),
            (1...Limits.highestFencingToken).contains(token)
        else { return nil }
        self.init(fencingToken: token, encodedText: String(decoding: parts[1], as: UTF8.self))
    }

    /// What follows `OWNER LABEL` in the lock's value: a tab, and `TOKEN:TEXT`.
    package var stored: String { "\t\(fencingToken):\(encodedText)" }

    package static func == (one: Announcement, other: Announcement) -> Bool {
        one.fencingToken == other.fencingToken && one.encodedText == other.encodedText
    }

    package func hash(into hasher: inout Hasher) { hasher.combine(fencingToken) }
}
