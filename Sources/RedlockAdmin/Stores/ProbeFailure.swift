package import RedlockCore
package import RedlockRedis

/// The reason why a node could not be queried.
package enum ProbeFailure: Error, Hashable, Sendable {
    case connection(BlockingConnection.Failure)
    /// The host name lookup did not finish before the deadline.
    case lookUpTimedOut
    /// Authentication failed, with this error from the server.
    case signIn(String)
    /// The database of the URL cannot be selected.
    case database(String)
    /// The server rejects the connection with this error, because of protected mode or too many clients.
    case turnedAway(String)
    /// The node is reachable, but refuses to serve locks to this client. The message includes the remedy.
    case givesNoLocks(String)
    /// No usable primary was found through the Sentinels or the cluster members. The message gives the reason.
    case noPrimary(String)
    /// The server answers PING but closes the connection on INFO, as proxies such as twemproxy do.
    case limitedProxy
    /// The server requires TLS, but the URL does not enable TLS.
    case speaksTLS
}

extension ProbeFailure {
    /// Returns what went wrong, as text for the user.
    ///
    /// - Parameter timeout: The time that the node had to answer.
    package func message(timeout: Nanoseconds) -> String {
        switch self {
        case .connection(.name(let text)): "the host name cannot be resolved (\(text))"
        case .lookUpTimedOut: "the host name lookup timed out after \(timeout.text)"
        case .connection(.refused): "the server refused the connection"
        case .connection(.unreachable(let text)), .connection(.noDescriptor(let text)):
            "the server cannot be reached (\(text))"
        case .connection(.connectTimedOut): "the connection attempt timed out after \(timeout.text)"
        case .connection(.answerTimedOut): "the server accepts connections but does not answer within \(timeout.text)"
        case .connection(.ended(let text)): "the connection closed before the server answered (\(text))"
        case .connection(.notRedis(let text)): "the server does not speak the Redis protocol (\(text))"
        case .connection(.tls(let failure)): "the TLS connection failed (\(failure.description))"
        case .speaksTLS: "this port requires TLS, but the URL does not enable it"
        case .turnedAway(let text), .givesNoLocks(let text): "the server rejected this client (\(text))"
        case .noPrimary(let text): "no usable primary was found (\(text))"
        case .limitedProxy: "the server answers PING but closes the connection on INFO, as twemproxy does"
        case .signIn(let text): "authentication failed (\(text))"
        case .database(let text): "the database in the URL cannot be selected (\(text))"
        }
    }
}
