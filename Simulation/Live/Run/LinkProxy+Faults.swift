internal import RedlockServers
internal import RedlockSimulation

extension LinkProxy {
    /// An event that one client's proxy observed on the wire.
    enum WireEvent: Sendable {
        /// An owner ID was sent with a command.
        case ownerID(WireOwnerID.Match, node: Int)
        /// Any command was sent. `resource` is nil if the command names no lock.
        case command(resource: Int?, node: Int)
        /// A command on this resource was delivered from a connection that the client had given up.
        case late(resource: Int, node: Int)
    }

    /// Starts to serve. The proxy's thread calls `seen` with each event and its time.
    func start(
        of client: Int, seed: UInt64, resources: [[UInt8]: Int],
        seen: @escaping @Sendable (LinkProxy.WireEvent, Int64) -> Void
    ) throws {
        var random = Randomness(seed: seed, purpose: .network, index: client)
        let tap = Tap(
            inspector: { node in
                var sniffer = CommandSniffer()
                return { bytes, time in
                    var touched: Int?
                    sniffer.feed(bytes) { words in
                        if let match = WireOwnerID.find(in: words, resources: resources) {
                            touched = match.resource
                            seen(.ownerID(match, node: node), time)
                        }
                        seen(.command(resource: words.lazy.compactMap(LiveKeys.resource).first, node: node), time)
                    }
                    return touched
                }
            },
            late: { resource, node, time in seen(.late(resource: resource, node: node), time) })
        try start(seed: random.next(), tap: tap)
    }

    /// Ends all faults of all links.
    func heal() {
        for node in ports.indices {
            change(node) { link in
                link.blocksToServer = 0
                link.blocksToClient = 0
                link.extraDelay = 0
                link.loss = 0
                link.service = 0
            }
        }
    }

    func block(_ node: Int, direction: Fault.Direction = .both) {
        change(node) { link in
            if direction != .toClient { link.blocksToServer += 1 }
            if direction != .toNode { link.blocksToClient += 1 }
        }
    }

    func unblock(_ node: Int, direction: Fault.Direction = .both) {
        change(node) { link in
            if direction != .toClient { link.blocksToServer -= 1 }
            if direction != .toNode { link.blocksToClient -= 1 }
        }
    }
}
