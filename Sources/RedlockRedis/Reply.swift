package import RedlockCore

/// A reply of a Redis server, in the types of the protocol.
package enum Reply: Hashable, Sendable {
    case ok
    /// Any other status, such as `PONG`.
    case status(String)
    case null
    case integer(Int64)
    /// A message or an answer on a subscription connection.
    case push(Push)
    /// A string that is not a status.
    case text(String)
    case list([Reply])
    /// An error reply, which begins with its code: `OOM command not allowed …`.
    case error(String)
    /// Anything else. No command of ours has such an answer. The text describes it.
    case unexpected(String)
}

extension Reply {
    /// The placeholder for a string that is too long to be read.
    package static let tooLong = Reply.unexpected(NodeError.tooLong.text)

    /// The text of an error that ends by itself. Redis 8 refuses a subscription while it has no free memory.
    var transientError: String? {
        guard case .error(let text) = self else { return nil }
        return ["OOM", "BUSY", "LOADING", "MASTERDOWN"].contains(text.prefix { $0 != " " }) ? text : nil
    }

    /// Whether it says that the user or the password is wrong, or lacks a permission.
    var isDenial: Bool {
        guard case .error(let text) = self else { return false }
        return ["NOAUTH", "WRONGPASS", "NOPERM"].contains(text.prefix { $0 != " " })
    }

    /// Whether this reply to INFO, HELLO or a command with a key comes from a member of a cluster.
    package var showsCluster: Bool {
        switch self {
        case .text(let text): text.hasPrefix("# Server") && InfoText(text).mode == "cluster"
        case .list(let words): ServerInfoReader.setting("mode", words: words) == "cluster"
        case .error(let text): ["MOVED ", "ASK ", "CLUSTERDOWN "].contains { text.hasPrefix($0) }
        default: false
        }
    }

    /// The meaning of the reply on a subscription connection; nil if it has none.
    var push: Push? {
        switch self {
        case .push(let push): push
        case .error(let text): .refused(text)
        case .ok, .status, .null, .integer, .text, .list, .unexpected: nil
        }
    }
}
