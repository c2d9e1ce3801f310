#if Etcd
import RedlockJSON
import RedlockServers
import RedlockPlatform
import RedlockText
import RedlockCore
import RedlockTestSupport

@testable import RedlockEtcd

// MARK: - As a node of a test

extension EtcdServer: StoreServer {
    static func start(keepsKeys: Bool = true, settings: [String] = [], isInitialized: Bool = true) async throws
        -> EtcdServer
    {
        let server = try await onOwnThread {
            Result { try EtcdServer.started(keepsKeys: keepsKeys, settings: settings) }
        }.get()
        if isInitialized { try await initialize([server.url]) }
        return server
    }

    /// Carries out operations in one transaction. Returns the responses; nil if the server does not answer.
    @discardableResult
    private func change(if conditions: [JSON] = [], _ operations: [JSON]) -> [JSON]? {
        try? ask("/v3/kv/txn", request: EtcdRequest.transaction(if: conditions, success: operations)).responses
    }

    private func pair(_ key: [UInt8]) -> EtcdPair? { change([EtcdRequest.range(key)])?.first?.pair }

    private static func place(_ key: String) -> [UInt8] { EtcdKeys.lock([UInt8](key.utf8)) }

    /// All keys with a prefix.
    private static func range(_ prefix: [UInt8], _ operation: String) -> JSON {
        .record([
            operation: .record([
                "key": .string(Base64.encode(prefix)), "range_end": .string(Base64.encode(EtcdKeys.end(of: prefix))),
            ])
        ])
    }

    func value(of key: String) -> String? { pair(Self.place(key)).map { String(decoding: $0.value, as: UTF8.self) } }

    func lifetime(of key: String) -> Duration {
        guard let lease = pair(Self.place(key))?.lease,
            let answer = try? ask("/v3/lease/timetolive", request: .record(["ID": .string(String(lease))]))
        else { return .zero }
        return .seconds(answer.integer("TTL") ?? 0)
    }

    /// - Parameter time: Rounded up to whole seconds, and to 2 s.
    @discardableResult
    func occupy(_ key: String, for time: Duration) -> String {
        let seconds = Int64((time / .seconds(1)).rounded(.up))
        let lease = (try? ask("/v3/lease/grant", request: .record(["TTL": .string(String(seconds))])))?.integer("ID")
        let place = Self.place(key)
        change(
            if: [EtcdRequest.isMissing(place)],
            [EtcdRequest.put(place, value: [UInt8]("other".utf8), lease: lease ?? 0)])
        return "other"
    }

    func delete(_ key: String) { change([EtcdRequest.delete(Self.place(key))]) }

    func deleteAll() { change([Self.range(EtcdKeys.locks, "request_delete_range")]) }

    func fencingCounter(of key: String) -> Int64? {
        pair(EtcdKeys.counter([UInt8](key.utf8))).flatMap { Int64(String(decoding: $0.value, as: UTF8.self)) }
    }

    func setFencingCounter(of key: String, to number: Int64) {
        setCounter(EtcdKeys.counter([UInt8](key.utf8)), number)
    }

    var lowWaterMark: Int64? { pair(EtcdKeys.lowWaterMark).flatMap { EtcdCommandPlan.token(of: $0.value) } }

    func setLowWaterMark(to number: Int64) { setCounter(EtcdKeys.lowWaterMark, number) }
    func setLowWaterMark(text: String) { change([EtcdRequest.put(EtcdKeys.lowWaterMark, value: [UInt8](text.utf8))]) }

    private func setCounter(_ key: [UInt8], _ number: Int64) {
        let text = String(number)
        let digits = String(repeating: "0", count: 19 - text.count) + text
        change([EtcdRequest.put(key, value: [UInt8](digits.utf8))])
    }

    func forgetScripts() {}
    func subscribers(to key: String) -> Int? { nil }

    func transactionCount() throws -> Int64? {
        try ask("/v3/kv/txn", request: EtcdRequest.transaction(success: []))["header"]?.integer("revision")
    }

    func start() async throws { try await onOwnThread { Result { try self.launch() } }.get() }

    /// A server whose quota is used up grants no leases. It has no state for each refusal.
    func refuse(_ refusal: Refusal) {
        setAlarm("ACTIVATE")
        // Until then, clients may use a lease that they have.
        usleep(UInt32(EtcdLease.sharing) * 1_000_000)
    }

    func accept() { setAlarm("DEACTIVATE") }

    private func setAlarm(_ action: String) {
        _ = try? ask("/v3/maintenance/alarm", request: .record(["action": .string(action), "alarm": "NOSPACE"]))
    }
}
#endif
