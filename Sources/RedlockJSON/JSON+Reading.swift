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
        let value = try decoder.singleValueContainer()
        guard decoder.codingPath.count <= Self.maximumDepth else {
            throw DecodingError.dataCorruptedError(in: value, debugDescription: "nested too deeply")
        }
        if let members = try? value.decode([String: JSON].self) {
            self = .object(members.sorted { $0.key < $1.key }.map { Member($0.key, value: $0.value) })
        } else if let text = try? value.decode(String.self) {
            self = .string(text)
        } else if let truth = try? value.decode(Bool.self) {
            self = .bool(truth)
        } else if let elements = try? value.decode([JSON].self) {
            self = .array(elements)
        } else if let number = try? value.decode(Int64.self) {
            self = .number(number)
        } else {
            self = value.decodeNil() ? .null : .decimal(try value.decode(Double.self))
        }
    }
}
