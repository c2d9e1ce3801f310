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
    package var text: String {
        var text = ""
        write(to: &text, indent: nil, separators: Separators(element: ", ", key: ": "))
        return text
    }

    /// The value on one line, without spaces.
    package var compact: String {
        var text = ""
        write(to: &text, indent: nil, separators: Separators(element: ",", key: ":"))
        return text
    }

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
    package var pretty: String {
        var text = ""
        write(to: &text, indent: 0, separators: Separators(element: ", ", key: ": "))
        return text + "\n"
    }

    private struct Separators {
        let element: String
        let key: String
    }

    private func write(to text: inout String, indent: Int?, separators: Separators) {
        switch self {
        case .null: text += "null"
        case .bool(let value): text += value ? "true" : "false"
        case .number(let value): text += String(value)
        case .decimal(let value): text += String(value)
        case .string(let value): JSON.writeString(value, to: &text)
        case .array(let elements):
            JSON.writeList(open: "[", close: "]", elements: elements, to: &text, indent: indent, separators: separators)
            {
                $0.write(to: &$1, indent: $2, separators: separators)
            }
        case .object(let members):
            JSON.writeList(open: "{", close: "}", elements: members, to: &text, indent: indent, separators: separators)
            {
                JSON.writeString($0.key, to: &$1)
                $1 += separators.key
                $0.value.write(to: &$1, indent: $2, separators: separators)
            }
        }
    }

    private static func writeList<Element>(
        open: String, close: String, elements: [Element], to text: inout String, indent: Int?,
        separators: Separators, _ write: (Element, inout String, Int?) -> Void
    ) {
        var line = open
        for (index, element) in elements.enumerated() {
            if index > 0 { line += separators.element }
            write(element, &line, nil)
        }
        line += close
        guard let indent, line.utf8.count > 100, !elements.isEmpty else { return text += line }
        let margin = String(repeating: " ", count: indent + 2)
        text += open
        for (index, element) in elements.enumerated() {
            text += index > 0 ? ",\n" + margin : "\n" + margin
            write(element, &text, indent + 2)
        }
        text += "\n" + String(repeating: " ", count: indent) + close
    }

    private static func writeString(_ string: String, to text: inout String) {
        text += "\""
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
        text += "\""
    }
}
