internal import RedlockText

/// A JSON value whose objects preserve the order of their keys.
///
/// Is written without `JSONEncoder`, which leaves bidi controls such as U+202E unescaped.
package indirect enum JSON: Hashable, Sendable {
    case null
    case bool(Bool)
    case number(Int64)
    case decimal(Double)
    case string(String)
    case array([JSON])
    case object([Member])

    package struct Member: Hashable, Sendable {
        package var key: String
        package var value: JSON

        package init(_ key: String, value: JSON) {
            self.key = key
            self.value = value
        }
    }

    /// Creates an object with the members in the given order. Members whose value is nil are omitted.
    package static func record(_ members: KeyValuePairs<String, JSON?>) -> JSON {
        .object(members.compactMap { key, value in value.map { Member(key, value: $0) } })
    }

    package subscript(_ key: String) -> JSON? {
        guard case .object(let members) = self else { return nil }
        return members.first { $0.key == key }?.value
    }
}

extension JSON: ExpressibleByStringLiteral, ExpressibleByIntegerLiteral, ExpressibleByBooleanLiteral {
    package init(stringLiteral value: String) { self = .string(value) }
    package init(integerLiteral value: Int64) { self = .number(value) }
    package init(booleanLiteral value: Bool) { self = .bool(value) }
    package init(_ number: Int) { self = .number(Int64(number)) }
}

// MARK: - Adding members

extension JSON {
    /// Creates an empty object.
    package init() { self = .object([]) }

    /// Appends a member to this object, unless the value is nil.
    package mutating func add(_ key: String, value: JSON?) {
        guard case .object(let members) = self else { preconditionFailure("only an object has members") }
        if let value { self = .object(members + [Member(key, value: value)]) }
    }

    package mutating func add(_ key: String, value: String?) { add(key, value: value.map(JSON.string)) }
    package mutating func add(_ key: String, value: Bool?) { add(key, value: value.map(JSON.bool)) }
    package mutating func add(_ key: String, value: (some BinaryInteger)?) {
        add(key, value: value.map { JSON(Int($0)) })
    }
    package mutating func add(_ key: String, values: [JSON]) { add(key, value: JSON.array(values)) }
    package mutating func add(_ key: String, values: [String]) { add(key, values: values.map(JSON.string)) }

    /// Adds a number, rounded to thousandths.
    package mutating func add(_ key: String, value: Double?) {
        add(key, value: value.map { JSON.decimal(($0 * 1_000).rounded() / 1_000) })
    }
}

// MARK: - Writing

extension JSON {
    /// The value on one line, without spaces. Unprintable characters are escaped, because a terminal may show them.
    package var text: String { written(keeping: \.isPrintable) }

    /// The ``text`` with all non-ASCII characters escaped.
    package var ascii: String { written { _ in false } }

    /// Returns the value as text.
    ///
    /// - Parameter isKept: Whether a character outside printable ASCII needs no escape.
    private func written(keeping isKept: (Unicode.Scalar) -> Bool) -> String {
        var bytes: [UInt8] = []
        write(to: &bytes, keeping: isKept)
        return String(decoding: bytes, as: UTF8.self)
    }

    private func write(to bytes: inout [UInt8], keeping isKept: (Unicode.Scalar) -> Bool) {
        switch self {
        case .null: bytes += "null".utf8
        case .bool(let value): bytes += String(value).utf8
        case .number(let value): bytes += String(value).utf8
        case .decimal(let value): bytes += String(value).utf8
        case .string(let value): Self.quote(value, to: &bytes, keeping: isKept)
        case .array(let elements):
            bytes.append(UInt8(ascii: "["))
            for (index, element) in elements.enumerated() {
                if index > 0 { bytes.append(UInt8(ascii: ",")) }
                element.write(to: &bytes, keeping: isKept)
            }
            bytes.append(UInt8(ascii: "]"))
        case .object(let members):
            bytes.append(UInt8(ascii: "{"))
            for (index, member) in members.enumerated() {
                if index > 0 { bytes.append(UInt8(ascii: ",")) }
                Self.quote(member.key, to: &bytes, keeping: isKept)
                bytes.append(UInt8(ascii: ":"))
                member.value.write(to: &bytes, keeping: isKept)
            }
            bytes.append(UInt8(ascii: "}"))
        }
    }

    private static func quote(_ string: String, to bytes: inout [UInt8], keeping isKept: (Unicode.Scalar) -> Bool) {
        bytes.append(UInt8(ascii: "\""))
        for scalar in string.unicodeScalars {
            switch scalar {
            case "\"": bytes += #"\""#.utf8
            case "\\": bytes += #"\\"#.utf8
            case "\n": bytes += #"\n"#.utf8
            case "\t": bytes += #"\t"#.utf8
            case " "..."~": bytes.append(UInt8(scalar.value))
            case _ where isKept(scalar): bytes += String(scalar).utf8
            default:
                for unit in scalar.utf16 { bytes += ("\\u" + ("000" + String(unit, radix: 16)).suffix(4)).utf8 }
            }
        }
        bytes.append(UInt8(ascii: "\""))
    }
}
