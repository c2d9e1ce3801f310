internal import RedlockPlatform

extension StringProtocol {
    /// The word as an error shows it: on one line, and without credentials. Any word may be a URL with a password.
    package var withoutCredentials: String {
        let text = String(self)
        let bytes = Array(text.utf8)
        let mark = Array("://".utf8)
        let start = bytes.indices.first { bytes[$0...].starts(with: mark) }
        guard let start else { return bytes.contains(UInt8(ascii: "@")) ? "…" : text.excerpt() }
        let scheme = String(decoding: bytes[..<start], as: UTF8.self)
        let isScheme = scheme.utf8.allSatisfy { $0 != UInt8(ascii: "@") && $0 != UInt8(ascii: ":") }
        return isScheme ? scheme.excerpt() + "://…" : "…"
    }
}

extension String {
    package var capitalizedFirst: String { prefix(1).uppercased() + dropFirst() }
}
