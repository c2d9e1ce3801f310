internal import RedlockCore
internal import RedlockIO
internal import RedlockPlatform
internal import RedlockText

/// Asks the Sentinels for the address of the primary.
///
/// A Sentinel may be down, hung, or cut off together with a former primary. The rule: *all Sentinels are asked at once,
/// and the primary is the first server that at least half of them report.* A failover needs more than half of the
/// Sentinels, so the Sentinels that missed it are too few to agree on the former primary.
///
/// The URL may list only some of the Sentinels, or one address for all of them. A Sentinel counts as cut off if it
/// reaches fewer than half of all Sentinels (``SentinelPeers``). If only cut-off Sentinels report a primary, the lookup
/// waits 0.5 s for the other listed Sentinels. It uses that primary as a last resort, and only while all its replicas
/// follow it.
final class SentinelLookup: Lookup {
    /// How long the lookup waits for a Sentinel that is not cut off. Sentinels also seem cut off if they remember
    /// replaced peers, so one that hangs must not hold up the lookup.
    private static let timeout = Nanoseconds.milliseconds(500)

    private let address: NodeAddress
    private let name: String
    private let known: KnownServers
    /// The query to each Sentinel, kept until the lookup ends.
    private var queries: [(sentinel: Int, Query)] = []
    private var named: [Servers] = []
    private var failures: [ConnectionFailure] = []
    private var finish: Completion?
    private var startedAt: Int64 = 0

    init(of name: String, at address: NodeAddress, known: KnownServers) {
        self.address = address
        self.name = name
        self.known = known
    }

    func start(_ finish: @escaping Completion) {
        self.finish = finish
        startedAt = known.connectors.loop.time.nanoseconds
        let onSwitch = known.onSwitch == nil ? nil : receive
        let questions = ["GET-MASTER-ADDR-BY-NAME", "SENTINELS", "MASTER"].map { ["SENTINEL", $0, name].words }
        for (index, sentinel) in address.members.enumerated() {
            let query = known.sentinel(at: index).ask(
                questions, at: address.sentinel(sentinel), by: known.connectors, onSwitch: onSwitch
            ) { [self] in
                record($0, ofSentinel: index)
            }
            queries.append((index, query))
        }
        // If connections fail immediately, the lookup can end while the loop above is still adding queries. Call
        // `close()` again to close those queries.
        if self.finish == nil { close() }
    }

    func close() {
        finish = nil
        for (index, query) in exchange(&queries, with: []) { known.sentinel(at: index).putBack(query) }
    }

    private func end(with result: Result<Servers, ConnectionFailure>) {
        let finish = finish
        close()
        finish?(result)
    }

    private func record(_ replies: Result<[Reply], ConnectionFailure>, ofSentinel index: Int) {
        do throws(ConnectionFailure) {
            let servers = try servers(in: try replies.get(), of: address.members[index])
            if servers.isCutOff { known.sentinel(at: index).retire() }
            named.append(servers)
        } catch {
            known.sentinel(at: index).retire()
            failures.append(error)
        }
        decide(hasWaited: false)
    }

    private func decide(hasWaited: Bool) {
        let all = address.members.count
        let needed = (all + 1) / 2
        let isComplete = named.count + failures.count == all
        let agreed = named.filter { one in named.count { $0.primary.endpoint == one.primary.endpoint } >= needed }
        if let servers = agreed.first(where: { !$0.isCutOff }) ?? (isComplete || hasWaited ? agreed.first : nil) {
            known.replicas = servers.knownReplicas
            known.sentinelWatch.record(servers, askedAt: startedAt)
            end(with: .success(servers))
        } else if !agreed.isEmpty {
            let loop = known.connectors.loop
            loop.perform(at: loop.time.nanoseconds + Self.timeout.count) { [self] in
                if finish != nil { decide(hasWaited: true) }
            }
        } else if isComplete {
            let reasons = failures.map(\.reason) + named.map { "one Sentinel reports \($0.primary.endpoint)" }
            let reason = "\(needed) of \(all) Sentinels must agree on the primary (\(reasons.joined(separator: "; ")))"
            // Report `denied` only if so many Sentinels deny access that the rest are too few to agree on the primary.
            let isDenied = failures.count { $0.kind == .denied } > all - needed
            let kind = isDenied ? .denied : failures.first { $0.kind != .denied }?.kind ?? .notReady
            end(with: .failure(ConnectionFailure(reason, kind: kind)))
        }
    }

    private func servers(in replies: [Reply], of sentinel: NodeAddress.Endpoint) throws(ConnectionFailure) -> Servers {
        let primary = try primary(in: replies[0], of: sentinel)
        guard let peers = SentinelPeers(replies[1]), case .list(let fields) = replies[2],
            let replicas = ServerInfoReader.setting("num-slaves", words: fields).flatMap({ UInt16($0) })
        else {
            let advice = "add +sentinel|sentinels +sentinel|master to the Sentinel user's ACL"
            throw ConnectionFailure(
                "\(sentinel): cannot check its connectivity to the other Sentinels; \(advice)", kind: .denied)
        }
        var servers = Servers(primary: address.server(primary), informant: address.sentinel(sentinel))
        servers.knownReplicas = Int(replicas)
        servers.isCutOff = peers.isCutOff
        servers.reachedSentinels = 1 + peers.reached
        return servers
    }

    private func primary(in reply: Reply, of sentinel: NodeAddress.Endpoint) throws(ConnectionFailure)
        -> NodeAddress.Endpoint
    {
        if case .list(let words) = reply, words.count == 2, case .text(let host) = words[0],
            case .text(let port) = words[1], let primary = NodeAddress.Endpoint(host: host, port: port, from: sentinel)
        {
            return primary
        }
        // A null reply means that the Sentinel does not know this primary. Treat that as temporary, because an operator
        // may start a Sentinel first and configure it afterwards.
        guard reply != .null else {
            let reason = "this Sentinel does not monitor a primary named '\(name.printable)'"
            throw ConnectionFailure("\(sentinel): \(reason)", kind: .notReady)
        }
        let reason =
            switch reply {
            case .error(let text) where text.hasPrefix("ERR unknown"):
                "this is not a Sentinel; for a server, write redis://"
            case .error(let text) where text.hasPrefix("NOAUTH") || text.hasPrefix("WRONGPASS"):
                "the Sentinel password is missing or wrong; add it to the URL as ?sentinel-password=…"
            case .error(let text): text
            default: "the reply is not an address"
            }
        throw ConnectionFailure("\(sentinel): \(reason)", kind: reply.turnsAway ? .turnedAway : .denied)
    }

    /// Handles a `+switch-master` message, whose payload is `NAME OLD-HOST OLD-PORT NEW-HOST NEW-PORT`.
    private func receive(_ message: [Reply]) {
        guard case .text(let text) = message.last, case let words = text.split(separator: " "), words.count == 5,
            words[0] == name, let new = NodeAddress.Endpoint(host: words[3], port: words[4], from: address.endpoint)
        else { return }
        known.onSwitch?(new)
    }
}
