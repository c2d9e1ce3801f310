/// A short text that nodes keep beside the locks. A node replaces it only by a higher version, so a late write undoes nothing.
package struct VersionedValue: Hashable, Sendable {
    private static let digits = 15

    /// From 1 to less than 10^15, which the numbers of Lua hold exactly.
    package let version: Int64
    /// Printable ASCII, at most ``Limits/valueBytes``.
    package let text: String

    package init(version: Int64, text: String) {
        self.version = version
        self.text = text
    }

    /// Reads the ``stored`` form from the answer to ``Question/value``; nil if the key holds anything else.
    package init?(_ value: StoredValue) {
        guard case .other(let bytes) = value,
            let version = Int64(String(decoding: bytes.prefix(Self.digits), as: UTF8.self))
        else { return nil }
        self.init(version: version, text: String(decoding: bytes.dropFirst(Self.digits + 1), as: UTF8.self))
    }

    /// The version with leading zeros, for stores that compare text.
    package var paddedVersion: String {
        String((String(repeating: "0", count: Self.digits) + String(version)).suffix(Self.digits))
    }

    package var stored: String { "\(paddedVersion) \(text)" }
}
