/// What a client that connects to a server for the first time makes of it. `redlock init` and `redlock doctor` use this
/// type, so that they decide exactly as clients do.
package struct FirstContact: Sendable {
    /// The quarantine that the client would face; nil if there is none.
    package let quarantine: Quarantine?
    /// The ``DataLossMarker`` that the client would store; nil if the server has a valid one.
    package let marker: DataLossMarker?

    /// - Parameter random: A random number, for the ID of a new marker.
    package init(with info: ServerInfo, at now: Instant, policy: Policy, random: UInt64 = 0) {
        var lossTracker = DataLossTracker()
        let context = Context(now: now, policy: policy)
        lossTracker.observe(info, isHandshake: true, askedAt: now, lastContact: .distantPast, at: context)
        quarantine = now < lossTracker.end(policy) ? lossTracker.quarantine(policy) : nil
        marker = lossTracker.proposeMarker(policy: policy) { random }
    }
}
