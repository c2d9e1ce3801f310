#if canImport(FoundationEssentials)
internal import FoundationEssentials
#else
internal import Foundation
#endif

extension JSON: Decodable {
    /// Limits the recursion, because a server's reply is parsed on a small stack.
    private static let maximumDepth = 32

    /// Parses a complete document. The members of each object are sorted by key.
    package init(parsing bytes: [UInt8]) throws { self = try JSONDecoder().decode(JSON.self, from: Data(bytes)) }

    package init(parsing text: String) throws { try self.init(parsing: [UInt8](text.utf8)) }

    package init(from decoder: any Decoder) throws {
        self = try Self.decode(from: decoder, depth: 0)
    }

    /// A decoder does not tell the type of a value, and each wrong guess costs an error. So the commonest types come
    /// first.
    private static func decode(from decoder: any Decoder, depth: Int) throws -> JSON {
        let value = try decoder.singleValueContainer()
        if let text = try? value.decode(String.self) { return .string(text) }
        guard depth <= maximumDepth else {
            throw DecodingError.dataCorruptedError(in: value, debugDescription: "nested too deeply")
        }
        if let members = try? decoder.container(keyedBy: Key.self) {
            return .object(
                try members.allKeys.sorted { $0.stringValue < $1.stringValue }.map {
                    Member($0.stringValue, value: try decode(from: members.superDecoder(forKey: $0), depth: depth + 1))
                })
        }
        if let number = try? value.decode(Int64.self) { return .number(number) }
        if let truth = try? value.decode(Bool.self) { return .bool(truth) }
        guard var container = try? decoder.unkeyedContainer() else {
            return value.decodeNil() ? .null : .decimal(try value.decode(Double.self))
        }
        var elements: [JSON] = []
        while !container.isAtEnd { elements.append(try decode(from: container.superDecoder(), depth: depth + 1)) }
        return .array(elements)
    }

    private struct Key: CodingKey {
        let stringValue: String
        var intValue: Int? { nil }

        init(stringValue: String) { self.stringValue = stringValue }
        init?(intValue: Int) { nil }
    }
}
