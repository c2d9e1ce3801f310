extension StringProtocol {
    /// The text with every scalar escaped that could move a cursor, end a line or reorder the text around it.
    ///
    /// The escapes are those of Swift's literals: `\n`, `\r`, `\t`, and `\u{1b}` with lower-case hexadecimal digits
    /// for all other control characters (C0, DEL, C1), line and paragraph separators, bidi controls and
    /// noncharacters. Everything else is unchanged, including backslashes. So the text is for display only: it cannot
    /// always be converted back.
    package var printable: String {
        // Nearly all texts are plain ASCII, and need no lookup of Unicode properties.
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

    /// The ``printable`` text, cut after this many scalars. A count of characters would be no limit: each can have any length.
    package func excerpt(_ limit: Int = 300) -> String {
        let head = String(String.UnicodeScalarView(unicodeScalars.prefix(limit)))
        return head.printable + (head.utf8.count < utf8.count ? "…" : "")
    }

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

extension Unicode.Scalar {
    /// False for a scalar that could move a cursor, end a line or reorder the text beside it.
    package var isPrintable: Bool {
        if (0x20...0x7e).contains(value) { return true }
        switch properties.generalCategory {
        case .control, .lineSeparator, .paragraphSeparator: return false
        default: return !properties.isBidiControl && !properties.isNoncharacterCodePoint
        }
    }
}

extension [String] {
    /// `a`, `a or b`, `a, b or c`.
    package var alternatives: String {
        count < 2 ? joined() : dropLast().joined(separator: ", ") + " or " + last!
    }
}
