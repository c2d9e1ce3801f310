import RedlockHost
import RedlockPlatform
import RedlockServers

@testable import RedlockIntegrationSupport

/// The network of one ``Failover``: firewall rules, virtual addresses, and the name `db.test`.
///
/// A process is identified by one number: its group ID, which for a server is also its port (``PrivateNetwork``). The
/// test's own process has no such number, so it reaches every server whose machine has power.
final class Network {
    /// A name whose addresses differ from one network to the next; see Tests/Shims/lookup.c.
    static let name = "db.test"
    /// The port of every virtual address.
    static let port = 7_000

    /// The group IDs of the clients.
    let holder: UInt16
    let rivals: UInt16
    let folder: TemporaryFolder
    private let lookupShim: String
    /// The second and third byte of this network's virtual addresses.
    private let subnet: String
    private var proxies: [LinkProxy] = []

    /// Marks each connection with the group that has opened it, so that a rule can drop the packets of both ends.
    private static let marking = Result {
        let groups = FreePorts.range.map { "\($0) : \($0)" }.joined(separator: ", ")
        let folder = try TemporaryFolder()
        try folder.write(
            """
            add table ip groups
            add chain ip groups mark_new { type filter hook output priority -150; }
            add rule ip groups mark_new ct state new ct mark set meta skgid map { \(groups) }

            """, to: "rules")
        try ServerProcess.run(["nft", "--file", "\(folder.path)/rules"], as: [])
    }

    init(lookupShim: String) throws {
        precondition(PrivateNetwork.isEntered, "these rules must not reach the machine's own firewall")
        try Self.marking.get()
        self.lookupShim = lookupShim
        holder = try FreePorts.next()
        rivals = try FreePorts.next()
        folder = try TemporaryFolder()
        subnet = "\(holder >> 8).\(holder & 0xff)"
        try nft(
            """
            add table ip \(table)
            add chain ip \(table) faults { type filter hook input priority 0; }
            add chain ip \(table) virtual { type nat hook output priority -100; }
            add chain ip \(table) detours { type nat hook output priority -100; }
            """)
    }

    deinit {
        for proxy in proxies { proxy.stop() }
        try? nft("delete table ip \(table)")
    }

    private var table: String { "row\(holder)" }

    private func nft(_ commands: String) throws { try ServerProcess.run(["nft", commands], as: []) }

    private func set(_ numbers: [UInt16]) -> String { "{ \(numbers.map(String.init).joined(separator: ", ")) }" }

    /// The words that start a client in this network.
    func launcher(group: UInt16) -> [String] {
        ["setpriv", "--regid=\(group)", "--clear-groups"] + preloading(lookupShim)
            + ["TEST_ADDRESSES=\(folder.path)/addresses", "TEST_LOOKUPS=\(folder.path)/lookups-\(group)"]
    }
}

// MARK: - Names and addresses

extension Network {
    /// Points ``name`` at virtual addresses, in this order.
    func resolveName(to hosts: [Int]) throws {
        try folder.write(hosts.map { "127.\(subnet).\($0)\n" }.joined(), to: "next")
        unsafe rename("\(folder.path)/next", "\(folder.path)/addresses")
    }

    /// How often the holder has resolved ``name``. It does that once for each dial.
    var holderLookups: Int { folder.text(of: "lookups-\(holder)")?.utf8.count ?? 0 }

    /// Sends each new connection to a virtual address to one of these servers, at random, as a Kubernetes Service does.
    func forward(host: Int, to servers: [UInt16]) throws {
        let targets = servers.enumerated().map { "\($0) : \($1)" }.joined(separator: ", ")
        try nft(
            "insert rule ip \(table) virtual ip daddr 127.\(subnet).\(host) meta l4proto tcp "
                + "dnat to 127.0.0.1 : numgen random mod \(servers.count) map { \(targets) }")
    }

    /// Starts a proxy with one link for each of these settings.
    func startProxy(_ links: [LinkSettings]) throws -> LinkProxy {
        let proxy = try LinkProxy(links: links)
        try proxy.start()
        proxies.append(proxy)
        return proxy
    }

    /// Puts these servers into another zone than the holder, so that they answer it last.
    func distance(_ servers: [UInt16]) throws {
        var links = servers.map { LinkSettings(port: $0) }
        for index in links.indices { links[index].delay = 20_000_000 }
        for (server, relay) in zip(servers, try startProxy(links).ports) {
            try nft("add rule ip \(table) detours meta skgid \(holder) tcp dport \(server) dnat to 127.0.0.1:\(relay)")
        }
    }
}

// MARK: - Faults

extension Network {
    /// Drops all packets of the connections that `processes` open to `servers`, including the existing connections.
    func block(_ processes: [UInt16], from servers: [UInt16]) throws {
        try drop("ct mark \(set(processes)) ct reply proto-src \(set(servers))")
    }

    /// Drops all packets to and from a machine.
    func powerOff(_ machine: [UInt16]) throws {
        try drop("ct mark \(set(machine))")
        try drop("ct reply proto-src \(set(machine))")
    }

    private func drop(_ match: String) throws { try nft("add rule ip \(table) faults meta l4proto tcp \(match) drop") }
}
