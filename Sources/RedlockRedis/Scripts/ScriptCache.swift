internal import RedlockCore
internal import RedlockIO

/// Tracks which servers have received the source of the acquire and release scripts.
///
/// A server rejects the digest of a script that it has not cached, and resending the command costs a round trip. Urgent
/// commands (`ScriptMode.loaded`) cannot afford that delay. The rule: *an urgent command includes the script's source
/// when the script is first used on a connection, and again after the server has rejected a digest.*
struct ScriptCache {
    /// For each script digest, the nodes that have received the script's source.
    private var nodes: [String: NodeSet] = [:]

    /// Chooses how to send the script of a command with `ScriptMode.loaded`: as a digest if all targets have the
    /// script, and otherwise as source. Returns the updated command.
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
