extension [UInt8] {
    /// The bytes as one line of text. If the bytes are not printable UTF-8, every byte outside printable ASCII is shown
    /// as `\xNN`.
    package var printable: String { plainText ?? escaped(besides: "") }

    /// The bytes quoted as one shell word, for commands that the user can copy and paste.
    package var shellWord: String {
        guard let text = plainText else { return "$'\(escaped(besides: #"'\"#))'" }
        // Search the Unicode scalars for single quotes. A search by `Character` would miss a quote that is followed by
        // a combining accent, and the shell would then see an unescaped quote.
        return "'" + text.unicodeScalars.map { $0 == "'" ? #"'\''"# : String($0) }.joined() + "'"
    }

    private var plainText: String? {
        String(validating: self, as: UTF8.self).flatMap { $0.unicodeScalars.allSatisfy(\.isPrintable) ? $0 : nil }
    }

    private func escaped(besides special: String) -> String {
        map { byte in
            let isPlain = (0x20..<0x7f).contains(byte) && !special.utf8.contains(byte)
            return isPlain ? String(Unicode.Scalar(byte)) : #"\x"# + byte.hexDigits
        }.joined()
    }
}

extension UInt8 {
    /// The byte as two lower-case hexadecimal digits.
    package var hexDigits: String { (self < 0x10 ? "0" : "") + String(self, radix: 16) }
}
