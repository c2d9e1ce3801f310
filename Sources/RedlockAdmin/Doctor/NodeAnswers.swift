package import RedlockCore
package import RedlockRedis

/// The reason why a node could not be asked.
package enum ProbeFailure: Error, Hashable, Sendable {
    case connection(BlockingConnection.Failure)
    /// The name lookup was still running when the time was over.
    case lookUpTimedOut
    /// The node refused the credentials, with this answer.
    case signIn(String)
    /// The database of the URL cannot be selected.
    case database(String)
    /// The node accepts no connection from here, for this reason: protected mode, too many clients.
    case turnedAway(String)
    /// The node gives this client no locks. The reason also says what to do.
    case givesNoLocks(String)
    /// The Sentinels or the members of a cluster lead to no server that gives this client locks, for this reason.
    case noPrimary(String)
    /// It answers PING, and closes the connection at INFO.
    case limitedProxy
    /// The URL is for a plain connection, and the server speaks TLS.
    case speaksTLS
}

/// The answers of a node, unchanged.
package struct NodeAnswers: Sendable {
    /// The commands that are sent in addition to those that every client sends.
    static let questions = [
        ["INFO", "cpu"], ["INFO", "stats"], ["INFO", "persistence"], ["CONFIG", "GET", "*appendfsync*"],
    ]

    /// Sent on connections by TLS.
    static let plainPortQuestion = ["CONFIG", "GET", "port"]

    /// One reading of the node's clock.
    package struct ClockSample: Hashable, Sendable {
        /// This machine's wall clock when the question was sent, in microseconds.
        package var sentAt: Int64
        package var roundTrip: Nanoseconds
        package var answer: Answer

        package init(sentAt: Int64, roundTrip: Nanoseconds, answer: Answer) {
            self.sentAt = sentAt
            self.roundTrip = roundTrip
            self.answer = answer
        }
    }

    /// When the node's facts had arrived.
    package var answeredAt: Instant
    /// The answers to the questions of ``ServerInfoReader``.
    package var infoReplies: [Reply]
    /// The answers to ``questions``.
    package var info: [Reply]
    /// The answers to the trials of ``Permission/all``.
    package var permissions: [Reply]
    /// The answer to a script that declares the keys of a fenced lock, and changes nothing.
    package var fencing: Reply?
    package var clock: [ClockSample]
    /// Nil for a connection without TLS.
    package var tls: TLSPeer?
    /// The answer to ``plainPortQuestion``; nil for a connection without TLS.
    package var plainPort: Reply?
    /// Whether the URL has a password.
    package var hasPassword: Bool
    /// The answer to DEL of a key that does not exist, or to the PING before it, on a connection that has not signed
    /// in. Nil if the URL has no password, or no answer came.
    package var stranger: Reply?

    package init(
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
