/// The cheaper ways in which a connection sends releases and extensions.
///
/// If one fails, its commands are sent again as their plain scripts, and it is given up. A proxy may not know a command, or may
/// refuse a script whose keys are on several of its servers.
struct Shortcuts: Equatable {
    var delete: DeleteCommand?
    /// Whether it sends a ``Run``.
    var takesRuns = false
}

extension Shortcuts {
    /// Those that a server has. In cluster mode, a script may have keys of one hash slot only.
    ///
    /// - Parameter server: The reply to `INFO server`.
    init(of server: Reply, mayRun: Bool) {
        let fields = if case .text(let text) = server { InfoText(text) } else { InfoText("") }
        let isCluster = fields.mode == "cluster"
        self.init(delete: DeleteCommand(server), takesRuns: mayRun && !isCluster)
    }
}
