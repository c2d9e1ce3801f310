internal import RedlockJSON
internal import RedlockText

/// Builds transactions and other requests in the format of etcd's JSON gateway.
enum EtcdRequest {
    static func transaction(if conditions: [JSON] = [], success: [JSON], else failure: [JSON] = []) -> JSON {
        .record(["compare": .array(conditions), "success": .array(success), "failure": .array(failure)])
    }

    /// Wraps a transaction as one operation of an outer transaction.
    static func nested(_ transaction: JSON) -> JSON { .record(["request_txn": transaction]) }

    enum Comparison: String {
        case equal = "EQUAL"
        case less = "LESS"
        case greater = "GREATER"
    }

    /// Returns a condition that compares a key's value bytewise. The condition is false if the key is missing.
    static func value(of key: [UInt8], is comparison: Comparison, value: [UInt8]) -> JSON {
        compare(key, comparison: comparison, target: "VALUE", member: "value", value: encoded(value))
    }

    /// Returns a condition that compares the ID of the key's etcd lease. The ID is zero if the key has no lease.
    static func lease(of key: [UInt8], is comparison: Comparison, lease: Int64) -> JSON {
        compare(key, comparison: comparison, target: "LEASE", member: "lease", value: .string(String(lease)))
    }

    /// Returns a condition that compares the revision at which the key was last changed. The revision is zero if the
    /// key is missing.
    static func revision(of key: [UInt8], is comparison: Comparison, revision: Int64) -> JSON {
        compare(key, comparison: comparison, target: "MOD", member: "mod_revision", value: .string(String(revision)))
    }

    static func isMissing(_ key: [UInt8]) -> JSON { revision(of: key, is: .equal, revision: 0) }

    /// Returns the condition that no key is in the range `key..<end`.
    static func isEmpty(_ key: [UInt8], to end: [UInt8]) -> JSON {
        .record([
            "key": encoded(key), "range_end": encoded(end), "target": "MOD", "result": "EQUAL", "mod_revision": "0",
        ])
    }

    private static func compare(
        _ key: [UInt8], comparison: Comparison, target: String, member: String, value: JSON
    ) -> JSON {
        .object([
            JSON.Member("key", value: encoded(key)), JSON.Member("target", value: .string(target)),
            JSON.Member("result", value: .string(comparison.rawValue)), JSON.Member(member, value: value),
        ])
    }

    /// Returns an operation that writes a key.
    ///
    /// - Parameters:
    ///   - value: The new value; nil to keep the current value, in which case the key must exist.
    ///   - lease: The ID of the etcd lease; zero for a key that does not expire.
    static func put(_ key: [UInt8], value: [UInt8]?, lease: Int64 = 0) -> JSON {
        .record([
            "request_put": .record([
                "key": encoded(key), "value": value.map(encoded), "lease": .string(String(lease)),
                "ignore_value": value == nil ? true : nil,
            ])
        ])
    }

    /// Returns a request that replaces the value of a key, and leaves it attached to its etcd lease.
    static func replaceValue(of key: [UInt8], by value: [UInt8]) -> JSON {
        .record(["request_put": .record(["key": encoded(key), "value": encoded(value), "ignore_lease": true])])
    }

    static func range(_ key: [UInt8]) -> JSON { .record(["request_range": .record(["key": encoded(key)])]) }

    /// Returns a request that reads a key at revision 1. The request fails if the cluster has ever compacted its
    /// history.
    static func firstRevision(of key: [UInt8]) -> JSON { .record(["key": encoded(key), "revision": "1"]) }

    /// Returns a request that reads up to `limit` keys in the range `key..<end`.
    static func range(_ key: [UInt8], to end: [UInt8], limit: Int, keysOnly: Bool = false) -> JSON {
        .record([
            "key": encoded(key), "range_end": encoded(end), "limit": .string(String(limit)),
            "keys_only": keysOnly ? true : nil,
        ])
    }

    /// Returns an operation that reads the first keys in the range `key..<end`, and counts all of them.
    static func first(_ limit: Int, from key: [UInt8], to end: [UInt8]) -> JSON {
        .record(["request_range": range(key, to: end, limit: limit)])
    }

    /// - Parameter returnsPair: Whether the response has the deleted key.
    static func delete(_ key: [UInt8], returnsPair: Bool = false) -> JSON {
        .record(["request_delete_range": .record(["key": encoded(key), "prev_kv": returnsPair ? true : nil])])
    }

    /// Returns a request that watches for the deletion of `key`, or of any key in `key..<end` if `end` is given.
    static func watchDeletions(of key: [UInt8], to end: [UInt8]? = nil) -> JSON {
        .record([
            "create_request": .record([
                "key": encoded(key), "range_end": end.map(encoded), "filters": .array(["NOPUT"]),
            ])
        ])
    }

    static func watch(_ key: [UInt8]) -> JSON { .record(["create_request": .record(["key": encoded(key)])]) }

    private static func encoded(_ bytes: [UInt8]) -> JSON { .string(Base64.encode(bytes)) }
}

/// Accessors for etcd's responses. The gateway omits false, zero and empty values, and encodes 64-bit numbers as
/// strings. Any field may be missing, because the server might not be etcd.
extension JSON {
    /// Whether all conditions of the transaction were true.
    var succeeded: Bool { self["succeeded"] == .bool(true) }

    /// The responses of a transaction, one for each operation.
    var responses: [JSON] { elements(of: "responses") }

    /// The result of a nested transaction.
    var transaction: JSON { self["response_txn"] ?? .null }

    /// The first key-value pair in a range response.
    var pair: EtcdPair? { self["response_range"]?.elements(of: "kvs").first.flatMap { EtcdPair($0) } }

    /// All key-value pairs in a range response.
    var pairs: [EtcdPair] { self["response_range"]?.elements(of: "kvs").compactMap { EtcdPair($0) } ?? [] }

    /// The pair in the response to a deletion that has asked for it.
    var deletedPair: EtcdPair? {
        self["response_delete_range"]?.elements(of: "prev_kvs").first.flatMap { EtcdPair($0) }
    }

    /// The response to the first operation that a nest of transactions has run.
    var innermost: JSON { transaction.responses.first?.innermost ?? self }

    func elements(of key: String) -> [JSON] { if case .array(let elements)? = self[key] { elements } else { [] } }

    func integer(_ key: String) -> Int64? {
        switch self[key] {
        case .number(let number)?: number
        case .string(let text)?: Int64(text)
        default: nil
        }
    }

    /// Returns a cluster ID or member ID as a string, because the ID may not fit into `Int64`.
    func identifier(_ key: String) -> String? {
        if case .string(let text)? = self[key], UInt64(text) != nil { text } else { nil }
    }

    /// Decodes a Base64 field. Returns nil if the field is missing or invalid.
    func bytes(_ key: String) -> [UInt8]? {
        if case .string(let text)? = self[key] { Base64.decode(text) } else { nil }
    }
}

/// A key with its value, as etcd returns it.
struct EtcdPair: Hashable, Sendable {
    var key: [UInt8]
    var value: [UInt8]
    /// The ID of the key's etcd lease; zero if the key has no lease.
    var lease: Int64
    /// The revision at which the key was last changed.
    var revision: Int64
    /// The minimum hold of a lock, which is not part of ``value``.
    var hold: EtcdHold?

    init?(_ answer: JSON) {
        guard let key = answer.bytes("key") else { return nil }
        self.key = key
        value = answer.bytes("value") ?? []
        lease = answer.integer("lease") ?? 0
        hold = EtcdHold(takingFrom: &value, lease: lease)
        revision = answer.integer("mod_revision") ?? 0
    }
}
