import RedlockHost
import RedlockServers
import RedlockTestSupport

@testable import RedlockIntegrationSupport

/// One row of the table of failovers: a held lock goes through one event in one topology.
///
/// The holder must work until it is told to finish, no rival may begin before that, and each rival must then get its
/// turn. One rival has waited since before the event, and the other is a new process that starts with the failover.
/// A holder that is cut off from all servers must stop instead, and no rival may begin before that.
struct Failover: Sendable {
    /// What happens to the primary.
    enum Event: String, CaseIterable {
        case killed
        case frozen
        /// Its machine loses power.
        case off
        /// Its machine loses its peers, while clients reach everything.
        case cutOff = "cut-off"
        /// The same, and after the failover that machine's servers restart with their old configuration.
        case cutOffAndRestarted = "cut-off-restarted"
        /// The same, but that machine's servers are frozen until after the failover.
        case frozenAndCutOff = "cut-off-resumed"
        case planned
        /// The primary stays healthy. Two proxies before it share a name, and the first one stops forwarding.
        case proxyFrozen = "proxy-frozen"
        /// The same, but the first proxy closes every connection.
        case proxyClosing = "proxy-closing"

        var hitsProxy: Bool { self == .proxyFrozen || self == .proxyClosing }
    }

    struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    /// The longest failover that a holder with the default TTL is promised to survive.
    static let longestOutage = Duration.seconds(20)
    /// How long the holder works after the event. This exceeds the TTL, so the holder needs the new primary.
    private static let work = Duration.seconds(33)
    /// How long a rival may take to get the free lock, including the rest of the quarantine.
    private static let handOver = Duration.seconds(45)

    let topology: Topology
    let event: Event
    /// Whether the successor lacks the holder's key.
    let losesKey: Bool
    let holderKind: Contender.Kind
    let isFenced: Bool
    /// Whether the holder loses all its connections at the event, so that it cannot restore its key.
    var isHolderCutOff = false

    var name: String {
        "\(topology.name)/\(isHolderCutOff ? "holder-cut-off" : event.rawValue)/\(losesKey ? "missing" : "present")"
    }

    var title: String { "\(name) (\(isFenced ? "fenced " : "")\(holderKind))" }

    /// The rows of this build. Within each topology, the four kinds of holders take turns. The length of its name
    /// decides which one begins, so that a row is the same in every build.
    static let all: [Failover] = Topology.all.flatMap { topology in
        let lossy = topology.events.filter { topology.canLoseKeys && $0 != .planned && !$0.hitsProxy }
        let rows =
            topology.events.map { ($0, false, false) } + lossy.map { ($0, true, false) }
            + [(topology.events[0], topology.canLoseKeys, true)]
        return zip(topology.name.count..., rows).map { turn, row in
            Failover(
                topology: topology, event: row.0, losesKey: row.1, holderKind: turn % 2 == 0 ? .request : .command,
                isFenced: turn % 4 >= 2, isHolderCutOff: row.2)
        }
    }

    /// Plays this row, and throws if it is wrong or its premise does not hold. Blocks its thread.
    func play(in network: Network) async throws {
        let deployment = try await topology.start(network)
        let proxy = try publishAddress(of: deployment, in: network)
        let initialization = try await Programs.run(
            network.launcher(group: network.rivals) + [
                Programs.redlock, "init", "--never-used", "--node", deployment.url,
            ])
        try check(initialization.status == .exited(0), else: "init failed: \(initialization.lines)")

        func rival(_ role: String, connectsFirst: Bool) throws -> Contender {
            try Contender(
                role, isFenced: isFenced, connectsFirst: connectsFirst, url: deployment.url,
                launcher: network.launcher(group: network.rivals))
        }
        var rivals = [try rival("the waiter", connectsFirst: true)]
        try await rivals[0].waitUntilConnected()
        let holder = try await startHolder(on: deployment, in: network)
        try await rivals[0].begin()

        if isHolderCutOff { try network.powerOff([network.holder]) }
        try causeEvent(in: deployment, network: network, proxy: proxy)
        let end = ContinuousClock.now + Self.work
        if !event.hitsProxy {
            try await deployment.failOver(after: event)
            try await moveAddress(of: deployment, in: network)
        }
        if topology.eventsWithNewProcess?.contains(event) ?? true {
            rivals.append(try rival("the new process", connectsFirst: false))
        }
        try checkPremise(of: deployment)
        try await watch(holder, beside: rivals, until: end)
        try await handOver(from: holder, to: rivals)
        withExtendedLifetime(deployment) {}
    }

    private func check(_ isTrue: Bool, else message: @autoclosure () -> String) throws {
        if !isTrue { throw Failure(description: message()) }
    }
}

// MARK: - The servers

extension Failover {
    /// Points the clients' address at the primary, if that address can move. Returns the proxies, if the event needs
    /// them.
    private func publishAddress(of deployment: any Deployment, in network: Network) throws -> LinkProxy? {
        guard let move = deployment.move else { return nil }
        var link = LinkSettings(port: move.old)
        link.serverSpeaksFirst = deployment.url.hasPrefix("mysql:")
        let proxy = event.hitsProxy ? try network.startProxy([link, link]) : nil
        let servers = (proxy?.ports ?? [move.old, move.old]) + [move.new, move.new]
        for (host, server) in zip(1..., servers) { try network.forward(host: host, to: [server]) }
        try network.resolveName(to: event.hitsProxy || topology.route == .twoAddresses ? [1, 2] : [1])
        return proxy
    }

    private func causeEvent(in deployment: any Deployment, network: Network, proxy: LinkProxy?) throws {
        switch event {
        case .killed: deployment.primary.kill()
        case .frozen: deployment.primary.pause()
        case .off: try network.powerOff(deployment.machine)
        case .cutOff, .cutOffAndRestarted, .frozenAndCutOff:
            if event == .frozenAndCutOff { deployment.primary.pause() }
            try network.block(deployment.machine, from: deployment.peers)
            try network.block(deployment.peers, from: deployment.machine)
        case .planned: break
        case .proxyFrozen:
            proxy?.change(0) { $0.blocksToServer = 1 }
            proxy?.change(0) { $0.blocksToClient = 1 }
        case .proxyClosing:
            proxy?.change(0) { $0.port = 1 }
            proxy?.reset(0)
        }
    }

    /// Moves the address at the worst moment: just after the holder has begun a dial to the old primary.
    private func moveAddress(of deployment: any Deployment, in network: Network) async throws {
        guard let move = deployment.move else { return }
        let lookups = network.holderLookups
        try await eventually("the holder dials", within: Self.longestOutage) { network.holderLookups > lookups }
        switch topology.route {
        case .name: try network.resolveName(to: [3])
        case .twoAddresses: try network.resolveName(to: [3, 4])
        case .virtualIP: try network.forward(host: 1, to: [move.new])
        }
    }

    /// Checks that the old primary is in the state that the event stands for.
    private func checkPremise(of deployment: any Deployment) throws {
        guard event != .planned else { return }
        let shouldReply = ![.killed, .frozen, .off].contains(event)
        try check(
            deployment.primary.replies == shouldReply,
            else: "premise: the old primary \(shouldReply ? "is silent" : "replies")")
    }
}

// MARK: - The clients

extension Failover {
    /// Returns the holder once it has the lock, and the successor has or lacks the key, as this row says.
    private func startHolder(on deployment: any Deployment, in network: Network) async throws -> Contender {
        var started: Contender?
        try await deployment.connectHolder {
            if losesKey { try network.block([deployment.successor.port], from: [deployment.primary.port]) }
            let holder = try Contender(
                "the holder", holderKind, isFenced: isFenced, connectsFirst: false, url: deployment.url,
                launcher: network.launcher(group: network.holder))
            try await eventually("the holder starts") { holder.isHolding || holder.hasEnded }
            started = holder
        }
        guard let holder = started, holder.isHolding else { throw Failure(description: started?.report ?? "no holder") }
        if losesKey {
            try check(!deployment.successorHasKey, else: "premise: the successor has the key")
        } else {
            try await eventually("premise: the successor has the key") { deployment.successorHasKey }
        }
        return holder
    }

    private func watch(_ holder: Contender, beside rivals: [Contender], until end: ContinuousClock.Instant) async throws
    {
        try await eventually("the work ends") {
            let early = rivals.first { $0.isHolding }
            if isHolderCutOff, holder.hasStopped { return true }
            try check(holder.isHolding, else: "stopped: \(holder.report)")
            try check(early == nil, else: "TWO HOLDERS: \(early?.report ?? "")")
            return end <= .now
        }
        try check(holder.hasStopped == isHolderCutOff, else: "not stopped: \(holder.report)")
    }

    /// Lets each holder finish, and checks that exactly one rival follows it, with a higher token.
    private func handOver(from first: Contender, to rivals: [Contender]) async throws {
        var holder = first
        var waiting = rivals
        while true {
            let token = holder.token
            if !isHolderCutOff || holder !== first {
                holder.finish()
                try await eventually("\(holder.role) ends") { holder.hasEnded }
                try check(holder.state == .ended(.exited(0)), else: "failed: \(holder.report)")
            }
            guard !waiting.isEmpty else { return }
            try? await eventually("a rival begins", within: Self.handOver) { waiting.contains { $0.isHolding } }
            let next = waiting.filter(\.isHolding)
            try check(next.count == 1, else: "\(next.count) rivals got the free lock: \(waiting.map(\.report))")
            holder = next[0]
            waiting.removeAll { $0 === holder }
            try check(
                !isFenced || token ?? .max < holder.token ?? .min,
                else: "the token has not risen from \(token as Any) to \(holder.token as Any): \(holder.report)")
        }
    }
}
