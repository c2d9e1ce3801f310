/// The life of a connection that is dialled again whenever it ends.
///
///     idle → connecting → ready → backing off → connecting → …
///
/// A dial that fails backs off too.
enum ConnectionPhase: Hashable, Sendable {
    case idle
    /// Being dialled and identified.
    case connecting(ConnectionID, deadline: Instant)
    /// Commands may be sent.
    case ready(ConnectionID)
    case backingOff(until: Instant)
    /// Shut down, and never dialled again.
    case closed

    var isReady: Bool { if case .ready = self { true } else { false } }

    var connection: ConnectionID? {
        switch self {
        case .connecting(let connection, _), .ready(let connection): connection
        case .idle, .backingOff, .closed: nil
        }
    }

    /// When the dial times out, or the next one begins.
    var deadline: Instant {
        switch self {
        case .connecting(_, let end), .backingOff(let end): end
        case .idle, .ready, .closed: .distantFuture
        }
    }
}
