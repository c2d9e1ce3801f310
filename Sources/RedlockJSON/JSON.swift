internal import RedlockPlatform

/// A JSON value whose objects preserve the order of their keys.
///
/// Does not use Foundation, because the output must be byte for byte the same on every run.
package indirect enum JSON: Hashable, Sendable {
    case null
    case bool(Bool)
    case number(Int64)
    /// A floating-point number, for output only. The parser rejects numbers with a fraction.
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

    package struct ParseError: Error, Hashable, CustomStringConvertible {
        package var description: String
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

// MARK: - Writing

extension JSON {
    /// The value on one line, with spaces after commas and colons.
    package var text: String { formatted(separators: .spaced) }

    /// The value on one line, without spaces.
    package var compact: String { formatted(separators: .compact) }

    /// The ``compact`` form with all non-ASCII characters escaped.
    package var ascii: String {
        compact.utf16.reduce(into: "") { text, unit in
            if unit < 0x80 {
                text.unicodeScalars.append(Unicode.Scalar(UInt8(unit)))
            } else {
                text += Self.escape(unit)
            }
        }
    }

    private static func escape(_ unit: UInt16) -> String { "\\u" + ("000" + String(unit, radix: 16)).suffix(4) }

    private struct Separators {
        static let spaced = Separators(element: ", ", key: ": ")
        static let compact = Separators(element: ",", key: ":")

        let element: String
        let key: String
    }

    private func formatted(separators: Separators) -> String {
        switch self {
        case .null: return "null"
        case .bool(let value): return String(value)
        case .number(let value): return String(value)
        case .decimal(let value): return String(value)
        case .string(let value): return JSON.quoted(value)
        case .array(let elements):
            let texts = elements.map { $0.formatted(separators: separators) }
            return "[" + texts.joined(separator: separators.element) + "]"
        case .object(let members):
            let texts = members.map { member in
                JSON.quoted(member.key) + separators.key + member.value.formatted(separators: separators)
            }
            return "{" + texts.joined(separator: separators.element) + "}"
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
