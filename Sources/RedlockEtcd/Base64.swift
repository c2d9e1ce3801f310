/// The Base64 encoding of RFC 4648, which etcd's JSON gateway uses for keys and values.
enum Base64 {
    private static let digits = [UInt8]("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)
    /// The value of each Base64 digit, indexed by ASCII code; nil for all other bytes.
    private static let values: [UInt32?] = digits.enumerated().reduce(into: Array(repeating: nil, count: 256)) {
        $0[Int($1.element)] = UInt32($1.offset)
    }
    private static let padding = UInt8(ascii: "=")

    static func encode(_ bytes: some Collection<UInt8>) -> String {
        var text: [UInt8] = []
        text.reserveCapacity((bytes.count + 2) / 3 * 4)
        var group: UInt32 = 0
        var count: UInt32 = 0
        func write(digits count: UInt32) {
            for position in 0..<count { text.append(digits[Int(group >> (18 - 6 * position) & 63)]) }
        }
        for byte in bytes {
            group |= UInt32(byte) << (16 - 8 * count)
            count += 1
            guard count == 3 else { continue }
            write(digits: 4)
            group = 0
            count = 0
        }
        if count > 0 {
            write(digits: count + 1)
            text += repeatElement(padding, count: 3 - Int(count))
        }
        return String(decoding: text, as: UTF8.self)
    }

    /// Decodes padded Base64. Returns nil if the text is invalid.
    static func decode(_ text: String) -> [UInt8]? {
        let text = Array(text.utf8)
        guard text.count % 4 == 0 else { return nil }
        let digits = text.prefix { $0 != padding }
        guard text.count - digits.count <= 2, text[digits.endIndex...].allSatisfy({ $0 == padding }) else { return nil }
        var bytes: [UInt8] = []
        bytes.reserveCapacity(digits.count / 4 * 3 + 2)
        var group: UInt32 = 0
        var bits: UInt32 = 0
        for digit in digits {
            guard let value = values[Int(digit)] else { return nil }
            group = group << 6 | value
            bits += 6
            guard bits >= 8 else { continue }
            bits -= 8
            bytes.append(UInt8(truncatingIfNeeded: group >> bits))
        }
        return bytes
    }
}
