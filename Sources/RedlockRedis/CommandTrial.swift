internal import RedlockCore
internal import RedlockIO

/// The check, in each handshake, that the server can also renew and release the locks that it grants.
///
/// An acquire is a plain `SET`. On a server whose `PEXPIRE` is renamed or denied, short locks would work, and a long one
/// would be stopped half done. The rule: *a client that may set keys refuses a server on which a script of the commands
/// that a holder needs fails.* The script uses a key that never exists, so it changes nothing.
enum CommandTrial {
    /// The oldest major version of Redis. Before it, a script could not write after it had read the clock.
    static let oldestRedis = 5

    private static let script = """
        for _, call in ipairs({{'GET', KEYS[1]}, {'PTTL', KEYS[1]}, {'PEXPIRE', KEYS[1], '1'}, {'DEL', KEYS[1]}}) do
        local reply = redis.pcall(unpack(call))
        if type(reply) == 'table' then return call[1] .. ' ' .. reply.err end
        end
        """

    static func command(in keys: KeySpace) -> [[UInt8]] { ["EVAL", script, "1"].words + [keys.trial] }

    /// The command that shows whether the user may set keys. A user who only reads needs none of the others.
    static func write(in keys: KeySpace) -> [[UInt8]] { ["SET"].words + [keys.trial] + ["", "XX"].words }

    /// Returns the reason to refuse the server; nil if the reply shows none. Other errors, such as those of a replica,
    /// say nothing about the commands.
    static func problem(in reply: Reply) -> (reason: String, kind: Outage)? {
        let text: String
        switch reply {
        case .text(let failure): text = failure
        case .error(let failure): text = "EVAL " + failure
        default: return nil
        }
        guard let command = ["EVAL", "GET", "PTTL", "PEXPIRE", "DEL"].first(where: text.hasPrefix) else { return nil }
        let words = text.lowercased()
        if words.contains("unknown command") || words.contains("unknown redis command")
            || words.contains("unknown valkey command")
        {
            return (
                "the server has no \(command), which holders need; remove `rename-command \(command)` from redis.conf",
                .turnedAway
            )
        }
        guard words.contains("can't run") || words.contains("permissions to run") else { return nil }
        return (
            "this user may not run \(command), which holders need; add +\(command.lowercased()) to its ACL", .denied
        )
    }
}
