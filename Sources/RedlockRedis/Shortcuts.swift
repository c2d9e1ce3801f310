/// The cheaper ways in which a connection sends releases and extensions.
///
/// If one fails, its commands are sent again as their plain scripts, and it is given up. A proxy may not know a command, or may
/// refuse a script whose keys are on several of its servers.
struct Shortcuts: Equatable {
    var delete: DeleteCommand?
    /// Whether it sends a ``Run``.
    var takesRuns = false
}
