package import RedlockCore

/// A reply from a Redis server, as a RESP value.
package enum Reply: Hashable, Sendable {
    case ok
    /// A status other than `OK`, such as `PONG`.
    case status(String)
    case null
    case integer(Int64)
    /// A Pub/Sub message, or the acknowledgement of `SUBSCRIBE` or `UNSUBSCRIBE`.
    case push(Push)
    /// A bulk string.
    case text(String)
    case list([Reply])
    /// An error reply, which begins with its code: `OOM command not allowed …`.
    case error(String)
    /// A reply that none of this client's commands should produce, with a description.
    case unexpected(String)
}

extension Reply {
    /// The placeholder for a string that is too long to be read.
    package static let tooLong = Reply.unexpected(NodeError.tooLong.text)

    /// The message of an error; nil for other replies.
    package var errorText: String? { if case .error(let text) = self { text } else { nil } }

    /// The first word of an error, such as `OOM`; nil for other replies.
    private var errorCode: String? { errorText.map { text in String(text.prefix { $0 != " " }) } }

    /// The message of a transient error; nil for other replies. For example, Redis 8 rejects a subscription while it is
    /// out of memory.
    var transientError: String? {
        ["OOM", "BUSY", "LOADING", "MASTERDOWN"].contains(errorCode) ? errorText : nil
    }

    /// Whether this error describes the state of the server, so that any other write would have failed too.
    var rejectsAllWrites: Bool {
        transientError != nil || ["NOREPLICAS", "MISCONF", "READONLY"].contains(errorCode)
    }

    /// Whether this is an authentication or permission error.
    var isDenial: Bool { ["NOAUTH", "WRONGPASS", "NOPERM"].contains(errorCode) }

    /// Whether this reply shows that the server is a cluster member. Works for replies to INFO, HELLO and commands with
    /// a key.
    package var showsCluster: Bool {
        switch self {
        case .text(let text): text.hasPrefix("# Server") && InfoText(text).mode == "cluster"
        case .list(let words): ServerInfoReader.setting("mode", words: words) == "cluster"
        case .error(let text): ["MOVED ", "ASK ", "CLUSTERDOWN "].contains { text.hasPrefix($0) }
        default: false
        }
    }

    /// The reply as a Pub/Sub event; nil unless the reply is a push or an error.
    var push: Push? {
        switch self {
        case .push(let push): push
        case .error(let text): .refused(text)
        case .ok, .status, .null, .integer, .text, .list, .unexpected: nil
        }
    }
}
