import RedlockCore
import RedlockRedis

/// The reason why a node could not be queried.
enum ProbeFailure: Error, Hashable, Sendable {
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

/// The raw replies of a Redis node to the doctor's commands.
struct NodeAnswers: Sendable {
    /// The commands that the doctor sends in addition to a client's normal handshake.
    static let questions = [
        ["INFO", "cpu"], ["INFO", "persistence"], ["CONFIG", "GET", "*appendfsync*"],
    ]

    /// The command that reads the server's non-TLS port. Sent only on TLS connections.
    static let plainPortQuestion = ["CONFIG", "GET", "port"]

    /// One reading of the node's clock.
    struct ClockSample: Hashable, Sendable {
        /// This machine's wall clock time when the command was sent, in microseconds.
        var sentAt: Int64
        var roundTrip: Nanoseconds
        var answer: Answer

        init(sentAt: Int64, roundTrip: Nanoseconds, answer: Answer) {
            self.sentAt = sentAt
            self.roundTrip = roundTrip
            self.answer = answer
        }
    }

    /// The time at which the server info was received.
    var answeredAt: Instant
    /// The replies to the handshake commands of ``ServerInfoReader``.
    var infoReplies: [Reply]
    /// The replies to ``questions``.
    var info: [Reply]
    /// The replies to the test commands of ``Permission/all``, in the same order.
    var permissions: [Reply]
    /// The reply to a Lua script that declares the keys of a fenced lock, but changes nothing.
    var fencing: Reply?
    var clock: [ClockSample]
    /// The TLS version, the cipher and the server's certificates; nil for a connection without TLS.
    var tls: TLSPeer?
    /// The reply to ``plainPortQuestion``; nil for a connection without TLS.
    var plainPort: Reply?
    /// Whether the URL has a password.
    var hasPassword: Bool
    /// The reply that an unauthenticated client gets: the error if PING fails, or else the reply to DEL of a
    /// nonexistent key. Nil if the URL has no password, or if no reply was received.
    var stranger: Reply?

    init(
        answeredAt: Instant, infoReplies: [Reply], info: [Reply], permissions: [Reply], clock: [ClockSample],
        hasPassword: Bool = false, stranger: Reply? = nil
    ) {
        self.answeredAt = answeredAt
        self.infoReplies = infoReplies
        self.info = info
        self.permissions = permissions
        self.clock = clock
        self.hasPassword = hasPassword
        self.stranger = stranger
    }
}
