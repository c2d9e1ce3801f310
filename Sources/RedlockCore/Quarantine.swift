/// The time for which a node that may have lost locks is barred from voting.
package struct Quarantine: Hashable, Sendable {
    package enum Reason: Hashable, Sendable {
        /// The server was started at ``Quarantine/since``.
        case started
        /// Another server has answered at its address since ``Quarantine/since``: a promoted replica, a
        /// restored copy, or another machine.
        case replaced
        /// What the server said about itself at ``Quarantine/since`` makes no sense. It may be any server, started at
        /// any time.
        case malformed(String)
        /// The server, connected at ``Quarantine/since``, may not be asked what it is. It may be any server, started at
        /// any time.
        case unknown(String)
        /// At ``Quarantine/since`` its wall clock was found to have gained this much on ours, so keys ended early.
        case clockJumped(by: Nanoseconds)
        /// At ``Quarantine/since`` it reported a negative uptime: its wall clock was ahead when the server started.
        case clockSetBack
        /// At ``Quarantine/since`` a key of this client was gone this long before its time, while another node had it.
        case keyGone(early: Nanoseconds)
    }

    package var reason: Reason
    package var since: Instant
    package var until: Instant

    package init(_ reason: Reason, since: Instant, until: Instant) {
        self.reason = reason
        self.since = since
        self.until = until
    }
}
