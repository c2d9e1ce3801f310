internal import RedlockCore
internal import RedlockIO

/// Tracks which servers have received the source of the acquire and release scripts.
///
/// A server rejects the digest of a script that it has not cached, and resending the command costs a round trip. Urgent
/// commands (`ScriptMode.loaded`) cannot afford that delay. The rule: *an urgent command sends the source, unless this
/// connection has already sent it. After a rejected digest, the source is sent again.*
struct ScriptCache {
    /// For each script digest, the nodes that have received the script's source.
    private var nodes: [String: NodeSet] = [:]

    /// Returns the command with `ScriptMode.loaded` replaced by `digest` if all targets have the script, or by `source`
    /// if they do not.
    mutating func prepare(_ command: Command, for targets: NodeSet) -> Command {
        guard command.scriptMode == .loaded else { return command }
        let script = Self.script(of: command)
        let loaded = nodes[script.digest, default: NodeSet()]
        nodes[script.digest] = loaded.union(targets)
        var command = command
        command.scriptMode = targets.subtracting(loaded).isEmpty ? .digest : .source
        return command
    }

    private static func script(of command: Command) -> Script {
        if command.mode.hasSharedHolders { return command.isRelease ? .releaseShared : .acquireShared }
        return command.isRelease ? .release : .acquire
    }

    mutating func observe(_ event: ConnectionEvent, of node: Int) {
        if case .answers(let answers) = event, answers.contains(where: { $0.errorKind == .unknownScript }) {
            forget(node)
        }
    }

    mutating func forget(_ node: Int) {
        nodes = nodes.mapValues { $0.subtracting(NodeSet(node)) }
    }
}
