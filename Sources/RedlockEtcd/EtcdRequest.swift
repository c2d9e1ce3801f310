internal import RedlockJSON

/// Parts of a transaction, as the JSON gateway of etcd takes them.
enum EtcdRequest {
    static func transaction(if conditions: [JSON] = [], success: [JSON], else failure: [JSON] = []) -> JSON {
        .record(["compare": .array(conditions), "success": .array(success), "failure": .array(failure)])
    }

    /// A transaction as one operation of another.
    static func nested(_ transaction: JSON) -> JSON { .record(["request_txn": transaction]) }

    enum Comparison: String {
        case equal = "EQUAL"
        case less = "LESS"
        case greater = "GREATER"
    }

    /// Compares a value as text. False if the key is missing.
    static func value(of key: [UInt8], is comparison: Comparison, value: [UInt8]) -> JSON {
        compare(key, comparison: comparison, target: "VALUE", member: "value", value: encoded(value))
    }

    /// Compares the ID of the key's lease, which is zero if the key has none.
    static func lease(of key: [UInt8], is comparison: Comparison, lease: Int64) -> JSON {
        compare(key, comparison: comparison, target: "LEASE", member: "lease", value: .string(String(lease)))
    }

    /// Compares the revision at which the key was last changed, which is zero if the key is missing.
    static func revision(of key: [UInt8], is comparison: Comparison, revision: Int64) -> JSON {
        compare(key, comparison: comparison, target: "MOD", member: "mod_revision", value: .string(String(revision)))
    }

    static func isMissing(_ key: [UInt8]) -> JSON { revision(of: key, is: .equal, revision: 0) }

    private static func compare(
        _ key: [UInt8], comparison: Comparison, target: String, member: String, value: JSON
    ) -> JSON {
        .object([
            JSON.Member("key", value: encoded(key)), JSON.Member("target", value: .string(target)),
            JSON.Member("result", value: .string(comparison.rawValue)), JSON.Member(member, value: value),
        ])
    }

    /// - Parameters:
    ///   - value: Nil to keep the present one. Then the key must exist.
    ///   - lease: Zero for a key that does not expire.
    static func put(_ key: [UInt8], value: [UInt8]?, lease: Int64 = 0) -> JSON {
        .record([
            "request_put": .record([
                "key": encoded(key), "value": value.map(encoded), "lease": .string(String(lease)),
                "ignore_value": value == nil ? true : nil,
            ])
        ])
    }

    static func range(_ key: [UInt8]) -> JSON { .record(["request_range": .record(["key": encoded(key)])]) }

    /// A request that fails if the cluster has compacted its history.
    static func firstRevision(of key: [UInt8]) -> JSON { .record(["key": encoded(key), "revision": "1"]) }

    /// The first keys from this one to the end.
    static func range(_ key: [UInt8], to end: [UInt8], limit: Int) -> JSON {
        .record(["key": encoded(key), "range_end": encoded(end), "limit": .string(String(limit))])
    }

    static func delete(_ key: [UInt8]) -> JSON { .record(["request_delete_range": .record(["key": encoded(key)])]) }

    /// Watches a key, or all keys from it to the end.
    static func watch(_ key: [UInt8], to end: [UInt8]? = nil, onlyDeletions: Bool) -> JSON {
        .record([
            "create_request": .record([
                "key": encoded(key), "range_end": end.map(encoded),
                "filters": onlyDeletions ? .array(["NOPUT"]) : nil,
            ])
        ])
    }

    private static func encoded(_ bytes: [UInt8]) -> JSON { .string(Base64.encode(bytes)) }
}

/// Parts of an answer. The gateway leaves out what is false, zero or empty, and writes numbers of 64 bits as strings. Everything may
/// be missing: the answer may come from any server.
extension JSON {
    /// Whether the conditions of a transaction held.
    var succeeded: Bool { self["succeeded"] == .bool(true) }

    /// The responses of a transaction, one for each operation.
    var responses: [JSON] { elements(of: "responses") }

    /// The result of a nested transaction.
    var transaction: JSON { self["response_txn"] ?? .null }

    /// The first key that a range has found.
    var pair: EtcdPair? { self["response_range"]?.elements(of: "kvs").first.flatMap { EtcdPair($0) } }

    func elements(of key: String) -> [JSON] { if case .array(let elements)? = self[key] { elements } else { [] } }

    func integer(_ key: String) -> Int64? {
        switch self[key] {
        case .number(let number)?: number
        case .string(let text)?: Int64(text)
        default: nil
        }
    }

    /// The ID of a cluster or a member, which may not fit into `Int64`.
    func identifier(_ key: String) -> String? {
        if case .string(let text)? = self[key], UInt64(text) != nil { text } else { nil }
    }

    /// Nil if the value is missing, or is no Base64.
    func bytes(_ key: String) -> [UInt8]? {
        if case .string(let text)? = self[key] { Base64.decode(text) } else { nil }
    }
}

/// A key with its value, as etcd returns it.
struct EtcdPair: Hashable, Sendable {
    var key: [UInt8]
    var value: [UInt8]
    /// The ID of its lease; zero for none.
    var lease: Int64
    /// The revision at which it was last changed.
    var revision: Int64

    init?(_ answer: JSON) {
        guard let key = answer.bytes("key") else { return nil }
        self.key = key
        value = answer.bytes("value") ?? []
        lease = answer.integer("lease") ?? 0
        revision = answer.integer("mod_revision") ?? 0
    }
}
