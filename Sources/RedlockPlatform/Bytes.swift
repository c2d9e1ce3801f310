extension [UInt8] {
    /// The bytes as text on one line. If they are not printable UTF-8, all but printable ASCII are shown as `\xNN`.
    package var printable: String { plainText ?? escaped(besides: "") }

    /// The bytes as one word of a shell command that can be copied.
    package var shellWord: String {
        guard let text = plainText else { return "$'\(escaped(besides: #"'\"#))'" }
        // By scalars, because a quote with an accent is another character, and still a quote to the shell.
        return "'" + text.unicodeScalars.map { $0 == "'" ? #"'\''"# : String($0) }.joined() + "'"
    }

    private var plainText: String? {
        String(validating: self, as: UTF8.self).flatMap { $0.unicodeScalars.allSatisfy(\.isPrintable) ? $0 : nil }
    }

    private func escaped(besides special: String) -> String {
        map { byte in
            let isPlain = (0x20..<0x7f).contains(byte) && !special.utf8.contains(byte)
            return isPlain ? String(Unicode.Scalar(byte)) : (byte < 0x10 ? #"\x0"# : #"\x"#) + String(byte, radix: 16)
        }.joined()
    }
}
