internal import RedlockPlatform

extension StringProtocol {
    /// The word as an error shows it: on one line, and without credentials. Any word may be a URL with a password.
    package var withoutCredentials: String {
        // Credentials follow a scheme or an equals sign, or stand before an @.
        let bytes = Array(utf8)
        let end = ["://", "="].compactMap { bytes.firstRange(of: $0.utf8)?.upperBound }.min() ?? bytes.count
        let head = String(decoding: bytes[..<end], as: UTF8.self)
        let isScheme = head.hasSuffix("://") && !head.utf8.dropLast(3).contains(where: ":@".utf8.contains)
        guard isScheme || !bytes.contains(UInt8(ascii: "@")) else { return "…" }
        return head.excerpt() + (end < bytes.count ? "…" : "")
    }
}

extension String {
    package var capitalizedFirst: String { prefix(1).uppercased() + dropFirst() }
}
