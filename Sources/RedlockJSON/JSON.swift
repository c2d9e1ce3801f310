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
    package var text: String { formatted(indent: nil, separators: .spaced) }

    /// The value on one line, without spaces.
    package var compact: String { formatted(indent: nil, separators: .compact) }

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

    /// The value pretty-printed with an indent of two spaces. An array or object that fits on one line is not split.
    package var pretty: String { formatted(indent: 0, separators: .spaced) + "\n" }

    private struct Separators {
        static let spaced = Separators(element: ", ", key: ": ")
        static let compact = Separators(element: ",", key: ":")

        let element: String
        let key: String
    }

    private func formatted(indent: Int?, separators: Separators) -> String {
        switch self {
        case .null: "null"
        case .bool(let value): String(value)
        case .number(let value): String(value)
        case .decimal(let value): String(value)
        case .string(let value): JSON.quoted(value)
        case .array(let elements):
            JSON.list(elements, open: "[", close: "]", indent: indent, separators: separators) { element, indent in
                element.formatted(indent: indent, separators: separators)
            }
        case .object(let members):
            JSON.list(members, open: "{", close: "}", indent: indent, separators: separators) { member, indent in
                let value = member.value.formatted(indent: indent, separators: separators)
                return JSON.quoted(member.key) + separators.key + value
            }
        }
    }

    private static func list<Element>(
        _ elements: [Element], open: String, close: String, indent: Int?, separators: Separators,
        format: (Element, _ indent: Int?) -> String
    ) -> String {
        let line = open + elements.map { format($0, nil) }.joined(separator: separators.element) + close
        guard let indent, line.utf8.count > 100 else { return line }
        let margin = String(repeating: " ", count: indent)
        let lines = elements.map { "\(margin)  \(format($0, indent + 2))" }.joined(separator: ",\n")
        return "\(open)\n\(lines)\n\(margin)\(close)"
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
