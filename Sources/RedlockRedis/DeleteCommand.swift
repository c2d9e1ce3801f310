package import RedlockCore

/// A command of newer servers that deletes a key if it has a given value. It costs a node less than the release script.
package enum DeleteCommand: Sendable {
    /// `DELIFEQ key value`, since Valkey 9.0.
    case delifeq
    /// `DELEX key IFEQ value`, since Redis 8.4.
    case delex

    /// Finds the command by the version of the server; nil if it has none.
    ///
    /// - Parameter server: The reply to `INFO server`.
    package init?(_ server: Reply) {
        guard case .text(let text) = server else { return nil }
        let fields = InfoText(text)
        // Valkey reports a version of Redis too.
        let valkey = fields["valkey_version"]
        let version = (valkey ?? fields["redis_version"] ?? "").split(separator: ".").map { Int($0) ?? 0 }
        guard !version.lexicographicallyPrecedes(valkey == nil ? [8, 4] : [9]) else { return nil }
        self = valkey == nil ? .delex : .delifeq
    }

    /// Whether such a command does all that this one asks for. It announces nothing and calls nobody, and it compares the whole value, so
    /// the label must be known. A release that is sent again has failed before, and takes the script.
    package static func canReplace(_ command: Command) -> Bool {
        guard case .nothing = command.notice, case .verb(.release(.nothing)) = command.operation,
            case .exclusive = command.mode, case .digest = command.spelling
        else { return false }
        return !command.isForeign && command.line == nil
    }
}
