internal import RedlockCore
internal import RedlockIO

/// Which servers have been sent the scripts that acquire and release.
///
/// A server that lacks a script refuses its digest, and the command is sent again a round trip later. That is too late for a
/// command in `ScriptMode.loaded`. The rule: *such a command carries its source the first time on a connection, and the first time after
/// the server has refused a digest.*
struct ScriptCache {
    /// The nodes that got a script, by its digest.
    private var nodes: [String: NodeSet] = [:]

    /// Returns the command as it is to be sent to these nodes, by source or by digest.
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
