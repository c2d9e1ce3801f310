/// The cheaper ways in which a connection sends releases and extensions.
///
/// One that fails is given up for the connection, and its commands are sent again as their plain scripts. The user may lack a
/// right, a proxy may not know a command, and in cluster mode a script may have keys of one hash slot only.
struct Shortcuts: Equatable {
    var delete: DeleteCommand?
    /// Whether it sends a ``Run``.
    var takesRuns = false
}
