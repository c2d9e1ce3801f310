internal import RedlockPlatform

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
    /// The ``text`` with all non-ASCII characters escaped.
    package var ascii: String {
        text.utf16.reduce(into: "") { result, unit in
            result += unit < 0x80 ? String(Unicode.Scalar(UInt8(unit))) : Self.escape(unit)
        }
    }

    private static func escape(_ unit: UInt16) -> String { "\\u" + ("000" + String(unit, radix: 16)).suffix(4) }

    /// The value on one line, without spaces.
    package var text: String {
        switch self {
        case .null: "null"
        case .bool(let value): String(value)
        case .number(let value): String(value)
        case .decimal(let value): String(value)
        case .string(let value): Self.quoted(value)
        case .array(let elements): "[" + elements.map(\.text).joined(separator: ",") + "]"
        case .object(let members):
            "{" + members.map { Self.quoted($0.key) + ":" + $0.value.text }.joined(separator: ",") + "}"
        }
    }

    private static func quoted(_ string: String) -> String {
        var text = "\""
        for scalar in string.unicodeScalars {
            switch scalar {
            case "\"": text += "\\\""
            case "\\": text += "\\\\"
            case "\n": text += "\\n"
            case "\t": text += "\\t"
            case _ where !scalar.isPrintable:
                // Escape unprintable characters, because the output may be shown on a terminal.
                for unit in UTF16.encode(scalar)! { text += escape(unit) }
            default: text.unicodeScalars.append(scalar)
            }
        }
        return text + "\""
    }
}
