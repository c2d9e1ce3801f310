/// A short text with a version, which nodes store in addition to the locks. A node replaces the value only with a
/// higher version, so a delayed write cannot overwrite a newer value.
package struct VersionedValue: Hashable, Sendable {
    private static let digits = 15

    /// The version: at least 1 and below 10^15, so that Lua's numbers represent it exactly.
    package let version: Int64
    /// The text: printable ASCII, at most ``Limits/valueBytes`` bytes.
    package let text: String

    package init(version: Int64, text: String) {
        self.version = version
        self.text = text
    }

    /// Parses the ``stored`` form from the answer to ``Question/value``; returns nil if the key holds anything else.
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
