internal import RedlockCore
internal import RedlockRedis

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
    /// The replies to the commands that check the server's durability.
    var durability: [Reply] = []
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
    /// Whether the URL has `durable=true`.
    var isDeclaredDurable = false
    /// Whether Sentinels or a cluster have named this server.
    var isOneOfSeveral = false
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
