// A stand-in for the parts of Foundation that the package uses. Only the types matter.
// swift-format-ignore-file: AllPublicDeclarationsHaveDocumentation

public struct Data: Collection {
    public init(_: some Sequence<UInt8>) {}
    public init?(base64Encoded _: String) {}
    public func base64EncodedString() -> String { "" }
    public var startIndex: Int { 0 }
    public var endIndex: Int { 0 }
    public func index(after _: Int) -> Int { 0 }
    public subscript(_: Int) -> UInt8 { 0 }
}

public struct Date {
    public enum Strategy { case iso8601 }

    public init(timeIntervalSince1970 _: Double) {}
    public init(_: String, strategy _: Strategy) throws {}
    public var timeIntervalSince1970: Double { 0 }
    // swift-format-ignore: AlwaysUseLowerCamelCase
    public func ISO8601Format() -> String { "" }
}

public final class FileManager {
    public static var `default`: FileManager { fatalError() }
    public func contents(atPath _: String) -> Data? { nil }
    public func contentsOfDirectory(atPath _: String) throws -> [String] { [] }
    public func destinationOfSymbolicLink(atPath _: String) throws -> String { "" }
    public func removeItem(atPath _: String) throws {}
}

public final class JSONDecoder {
    public init() {}
    public func decode<Value: Decodable>(_: Value.Type, from _: Data) throws -> Value { fatalError() }
}

extension String {
    public struct Encoding {
        public static var utf8: Encoding { fatalError() }
    }

    public func write(toFile _: String, atomically _: Bool, encoding _: Encoding) throws {}
}
