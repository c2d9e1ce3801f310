public import Redlock
internal import RedlockIO
internal import RedlockPlatform

// Faults of one client.

extension InMemoryNodes {
    /// Cuts one client off from all nodes, as a network partition does. Its leases expire, and other clients can then
    /// acquire those locks.
    public func cutOff(_ client: Redlock) { setCutOff(true, of: client) }

    /// Ends ``cutOff(_:)``. The client connects again at its next retry, so advance a ``ManualClock`` by a few seconds.
    public func reconnect(_ client: Redlock) { setCutOff(false, of: client) }

    private func setCutOff(_ isCutOff: Bool, of client: Redlock) {
        let loops = client.eventLoops
        let transports = state.withLock { $0.transports.compactMap(\.transport) }
        for transport in transports where loops.contains(where: { $0 === transport.loop }) {
            transport.isCutOff.withLock { $0 = isCutOff }
            transport.nodesChanged()
        }
    }
}
