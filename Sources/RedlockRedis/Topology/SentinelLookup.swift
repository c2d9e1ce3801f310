internal import RedlockCore
internal import RedlockIO
internal import RedlockPlatform

/// Asks the Sentinels for the primary.
///
/// A Sentinel may be down, hung, or cut off together with a former primary. The rule: *all Sentinels are asked at once, and the
/// primary is the first server that half of them name.* A failover needs more than half of the Sentinels, so those that have missed
/// one are too few.
final class SentinelLookup: Lookup {
    private let address: NodeAddress
    private let name: String
    private var queries: [Query] = []
    private var named: [NodeAddress.Endpoint] = []
    private var failures: [LinkFailure] = []
    private var finish: Completion?

    /// - Parameter onSwitch: Called when a Sentinel announces a new primary, until the lookup is closed. Nil for no subscription.
    init(
        of name: String, at address: NodeAddress, by connectors: Connectors, onSwitch: ((NodeAddress.Endpoint) -> Void)?
    ) {
        (self.address, self.name, self.onSwitch) = (address, name, onSwitch)
        let questions =
            [["SENTINEL", "GET-MASTER-ADDR-BY-NAME", name].words] + (onSwitch == nil ? [] : [Self.subscription])
        queries = address.members.map { Query(questions, at: address.sentinel($0), by: connectors) }
    }

    private static let subscription = ["SUBSCRIBE", "+switch-master"].words
    private var onSwitch: ((NodeAddress.Endpoint) -> Void)?

    func start(_ finish: @escaping Completion) {
        self.finish = finish
        for (sentinel, query) in zip(address.members, queries) where self.finish != nil || onSwitch != nil {
            query.start(onMessage: onSwitch == nil ? nil : hear) { [self] in count($0, of: sentinel) }
        }
    }

    func close() {
        (finish, onSwitch) = (nil, nil)
        for query in queries { query.close() }
    }

    private func count(_ replies: Result<[Reply], LinkFailure>, of sentinel: NodeAddress.Endpoint) {
        switch replies.flatMap({ primary(in: $0[0], of: sentinel) }) {
        case .success(let primary): named.append(primary)
        case .failure(let failure): failures.append(failure)
        }
        let needed = (queries.count + 1) / 2
        if let primary = named.last, named.count(where: { $0 == primary }) >= needed {
            finish.take()?(.success(Servers(primary: address.server(primary), informant: address.sentinel(sentinel))))
        } else if named.count + failures.count == queries.count {
            let reasons = failures.map(\.reason) + named.map { "one names \($0)" }
            let reason =
                "\(needed) of its \(queries.count) Sentinels must name the primary (\(reasons.joined(separator: "; ")))"
            finish.take()?(.failure(LinkFailure(reason, failures.first?.kind ?? .notReady)))
        }
    }

    private func primary(in reply: Reply, of sentinel: NodeAddress.Endpoint) -> Result<
        NodeAddress.Endpoint, LinkFailure
    > {
        if case .list(let words) = reply, words.count == 2, case .text(let host) = words[0],
            case .text(let port) = words[1], let primary = NodeAddress.Endpoint(host: host, port: port, from: sentinel)
        {
            return .success(primary)
        }
        let reason =
            switch reply {
            case .null: "it knows no primary with the name '\(name.printable)'"
            case .error(let text) where text.hasPrefix("ERR unknown"): "it is no Sentinel; for a server, write redis://"
            case .error(let text) where text.hasPrefix("NOAUTH") || text.hasPrefix("WRONGPASS"):
                "it needs another password; give it in the URL as ?sentinel-password=…"
            case .error(let text): text
            default: "its reply is no address"
            }
        return .failure(LinkFailure("\(sentinel): \(reason)", .turnedAway))
    }

    /// The message is `NAME OLD-HOST OLD-PORT NEW-HOST NEW-PORT`.
    private func hear(_ message: [Reply]) {
        guard case .text(let text) = message.last, case let words = text.split(separator: " "), words.count == 5,
            words[0] == name, let new = NodeAddress.Endpoint(host: words[3], port: words[4], from: address.endpoint)
        else { return }
        onSwitch?(new)
    }
}
