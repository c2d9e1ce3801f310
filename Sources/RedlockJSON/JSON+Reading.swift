// The parser reads a complete document at once. Numbers must be 64-bit integers.

extension JSON {
    /// Parses a complete document.
    package init(parsing bytes: [UInt8]) throws(ParseError) {
        var reader = JSONReader(bytes)
        self = try reader.readDocument()
    }

    package init(parsing text: String) throws(ParseError) {
        try self.init(parsing: [UInt8](text.utf8))
    }
}

private struct JSONReader {
    /// The maximum nesting depth of arrays and objects.
    static let maximumDepth = 32
    /// The maximum number of members in one object. Limits the cost of the duplicate check, which compares each key
    /// with all earlier keys.
    static let maximumMembers = 1_000

    let bytes: [UInt8]
    var position = 0

    init(_ bytes: [UInt8]) {
        self.bytes = bytes
    }

    mutating func readDocument() throws(JSON.ParseError) -> JSON {
        let value = try readValue(depth: 0)
        skipSpace()
        guard position == bytes.count else { throw error("unexpected data after the document") }
        return value
    }

    private func error(_ what: String) -> JSON.ParseError {
        let line = bytes[..<min(position, bytes.count)].count { $0 == UInt8(ascii: "\n") } + 1
        return JSON.ParseError(description: "line \(line): \(what)")
    }

    private mutating func skipSpace() {
        while position < bytes.count, [0x20, 0x0a, 0x0d, 0x09].contains(bytes[position]) { position += 1 }
    }

    private mutating func peek() throws(JSON.ParseError) -> UInt8 {
        skipSpace()
        guard position < bytes.count else { throw error("unexpected end of input") }
        return bytes[position]
    }

    private mutating func expect(_ character: Unicode.Scalar) throws(JSON.ParseError) {
        guard try peek() == UInt8(ascii: character) else { throw error("'\(character)' is missing") }
        position += 1
    }

    private mutating func readValue(depth: Int) throws(JSON.ParseError) -> JSON {
        guard depth <= Self.maximumDepth else { throw error("nesting exceeds \(Self.maximumDepth) levels") }
        switch try peek() {
        case UInt8(ascii: "{"):
            var members: [JSON.Member] = []
            try readList(open: "{", close: "}") { (reader: inout JSONReader) throws(JSON.ParseError) in
                guard try reader.peek() == UInt8(ascii: "\"") else { throw reader.error("a key is missing") }
                let key = try reader.readString()
                try reader.expect(":")
                guard !members.contains(where: { $0.key == key }) else {
                    throw reader.error("duplicate key \"\(key)\"")
                }
                guard members.count < Self.maximumMembers else {
                    throw reader.error("an object has more than \(Self.maximumMembers) keys")
                }
                members.append(JSON.Member(key, value: try reader.readValue(depth: depth + 1)))
            }
            return .object(members)
        case UInt8(ascii: "["):
            var elements: [JSON] = []
            try readList(open: "[", close: "]") { (reader: inout JSONReader) throws(JSON.ParseError) in
                elements.append(try reader.readValue(depth: depth + 1))
            }
            return .array(elements)
        case UInt8(ascii: "\""): return .string(try readString())
        case UInt8(ascii: "t"): return try readLiteral("true", value: .bool(true))
        case UInt8(ascii: "f"): return try readLiteral("false", value: .bool(false))
        case UInt8(ascii: "n"): return try readLiteral("null", value: .null)
        default: return try readNumber()
        }
    }

    private mutating func readList(
        open: Unicode.Scalar, close: Unicode.Scalar,
        _ element: (inout JSONReader) throws(JSON.ParseError) -> Void
    ) throws(JSON.ParseError) {
        try expect(open)
        if try peek() != UInt8(ascii: close) { try element(&self) }
        while try peek() != UInt8(ascii: close) {
            try expect(",")
            try element(&self)
        }
        position += 1
    }

    private mutating func readLiteral(_ word: String, value: JSON) throws(JSON.ParseError) -> JSON {
        guard bytes[position...].starts(with: word.utf8) else { throw error("invalid literal") }
        position += word.utf8.count
        return value
    }

    private mutating func readNumber() throws(JSON.ParseError) -> JSON {
        let digits = bytes[position...].prefix { "-0123456789".utf8.contains($0) }
        position += digits.count
        let text = String(decoding: digits, as: UTF8.self)
        if position < bytes.count, ".eE".utf8.contains(bytes[position]) {
            throw error("numbers must be integers, without a fraction or exponent")
        }
        guard let number = Int64(text) else {
            throw error(text.isEmpty ? "a value is missing" : "\(text) is not a 64-bit integer")
        }
        guard text == String(number) || text == "-0" else { throw error("\(text) has a leading zero") }
        return .number(number)
    }

    private mutating func readString() throws(JSON.ParseError) -> String {
        position += 1
        var content: [UInt8] = []
        while true {
            let byte = try readStringByte()
            switch byte {
            case UInt8(ascii: "\""):
                guard let text = String(validating: content, as: UTF8.self) else { throw error("invalid UTF-8") }
                return text
            case UInt8(ascii: "\\"): try readEscape(into: &content)
            case 0..<0x20: throw error("unescaped control character in a string")
            default: content.append(byte)
            }
        }
    }

    private mutating func readStringByte() throws(JSON.ParseError) -> UInt8 {
        guard position < bytes.count else { throw error("unterminated string") }
        position += 1
        return bytes[position - 1]
    }

    private mutating func readEscape(into content: inout [UInt8]) throws(JSON.ParseError) {
        let byte = try readStringByte()
        switch byte {
        case UInt8(ascii: "n"): content.append(0x0a)
        case UInt8(ascii: "t"): content.append(0x09)
        case UInt8(ascii: "r"): content.append(0x0d)
        case UInt8(ascii: "b"): content.append(0x08)
        case UInt8(ascii: "f"): content.append(0x0c)
        case UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "/"): content.append(byte)
        case UInt8(ascii: "u"):
            var units = [try readCodeUnit()]
            if UTF16.isLeadSurrogate(units[0]), bytes[position...].starts(with: "\\u".utf8) {
                position += 2
                units.append(try readCodeUnit())
            }
            guard let text = String(validating: units, as: UTF16.self) else {
                throw error("unpaired surrogate")
            }
            content += text.utf8
        default: throw error("invalid escape sequence")
        }
    }

    private mutating func readCodeUnit() throws(JSON.ParseError) -> UInt16 {
        let digits = String(decoding: bytes[position...].prefix(4), as: UTF8.self)
        guard digits.utf8.count == 4, digits.allSatisfy(\.isHexDigit), let unit = UInt16(digits, radix: 16) else {
            throw error("\\u\(digits) is not a valid Unicode escape")
        }
        position += 4
        return unit
    }
}
