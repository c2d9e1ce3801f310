extension StringProtocol {
    /// The text made safe for display, by escaping every scalar that could move the cursor, end a line or reorder text.
    ///
    /// The escapes are those of Swift's literals: `\n`, `\r`, `\t`, and `\u{1b}` with lower-case hexadecimal digits for
    /// all other control characters (C0, DEL, C1), line and paragraph separators, bidi controls and noncharacters.
    /// Everything else is unchanged, including backslashes. So the text is for display only: it cannot always be
    /// converted back.
    package var printable: String {
        // Fast path: nearly all text is plain ASCII, which needs no lookup of Unicode properties.
        if utf8.allSatisfy({ (0x20...0x7e).contains($0) }) || unicodeScalars.allSatisfy(\.isPrintable) {
            return String(self)
        }
        var text = ""
        for scalar in unicodeScalars {
            switch scalar {
            case "\n": text += #"\n"#
            case "\r": text += #"\r"#
            case "\t": text += #"\t"#
            case _ where !scalar.isPrintable: text += #"\u{\#(String(scalar.value, radix: 16))}"#
            default: text.unicodeScalars.append(scalar)
            }
        }
        return text
    }

    /// Returns the ``printable`` text, truncated to `limit` Unicode scalars. The limit is in scalars because a single
    /// `Character` can be arbitrarily long.
    package func excerpt(_ limit: Int = 300) -> String {
        let head = String(String.UnicodeScalarView(unicodeScalars.prefix(limit)))
        return head.printable + (head.utf8.count < utf8.count ? "…" : "")
    }

    /// The text for use in an error message: on one line, and with anything that may be a credential replaced by `…`.
    /// Use it to quote user input, because any argument could be a URL with a password.
    package var withoutCredentials: String {
        guard !isKeyMaterial else { return "…" }
        // Credentials can appear after `://` or `=`, or before an `@`.
        let bytes = Array(utf8)
        let end = ["://", "="].compactMap { bytes.firstRange(of: $0.utf8)?.upperBound }.min() ?? bytes.count
        let head = String(decoding: bytes[..<end], as: UTF8.self)
        let isScheme = head.hasSuffix("://") && !head.utf8.dropLast(3).contains(where: ":@".utf8.contains)
        guard isScheme || !bytes.contains(UInt8(ascii: "@")) else { return "…" }
        return head.excerpt() + (end < bytes.count ? "…" : "")
    }

    /// Whether the text is the content of a key or certificate file rather than its path: PEM, PEM in Base64, or DER in
    /// Base64, which begins with "M" and has at least 64 characters.
    package var isKeyMaterial: Bool {
        func isDER(_ part: SubSequence) -> Bool {
            part.count >= 64 && part.first == "M"
                && part.allSatisfy { $0.isLetter || $0.isNumber || $0.isWhitespace || #"+/\"#.contains($0) }
        }
        return contains("-----") || contains("LS0tLS1")
            || split(whereSeparator: #":="'"#.contains).contains(where: isDER)
    }
}

extension Unicode.Scalar {
    /// Whether the scalar is safe to display. False if it could move the cursor, end a line or reorder the adjacent
    /// text.
    package var isPrintable: Bool {
        if (0x20...0x7e).contains(value) { return true }
        switch properties.generalCategory {
        case .control, .lineSeparator, .paragraphSeparator: return false
        default: return !properties.isBidiControl && !properties.isNoncharacterCodePoint
        }
    }
}

extension [String] {
    /// The strings joined as English alternatives: `a`, `a or b`, `a, b or c`.
    package var alternatives: String {
        count < 2 ? joined() : dropLast().joined(separator: ", ") + " or " + last!
    }
}
