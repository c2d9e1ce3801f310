package import RedlockCore

/// An event on a link to a node, delivered on the event loop.
package enum ConnectionEvent {
    /// The link is open. The node accepted the client and described itself in the handshake.
    indirect case connected(Handshake)
    /// The first error in reply to the handshake. The link may still open.
    case handshakeError(String)
    /// Answers to the oldest unanswered commands, in order: all that arrived together.
    case answers([Answer])
    /// What arrived on a link for subscriptions.
    case pushes([Push])
    /// The link has ended. This is its last event.
    case closed(reason: String, kind: Outage)
}

/// The links to all nodes of a lock: the seam between the driver, which knows no store, and a store.
///
/// A link takes commands in order and answers them in the same order. It opens with a handshake and ends with one last
/// event. Bytes, TLS, statements and batches are details of the link. Each node has a link for commands, a second
/// one for subscriptions while clients wait, and a few dials that may become the link for commands.
///
/// Call all methods on the event loop; handlers are called there too. A handler may be called before the
/// method that caused the event returns. Nodes are numbered as in the configuration.
package protocol Transport: AnyObject {
    /// Starts to open a link, beside those that the node has.
    func connect(_ node: Int, id: ConnectionID, _ handler: @escaping (ConnectionEvent) -> Void)

    /// Makes an open link the link for commands. Commands that were taken for an earlier link are dropped.
    func select(_ node: Int, id: ConnectionID)

    /// Ends a link without an event, and forgets it. Call it also for a link that has ended by itself.
    ///
    /// - Parameter discardUnsent: Whether to drop commands that have not left this machine, so that they never arrive.
    func disconnect(_ node: Int, id: ConnectionID, discardUnsent: Bool)

    /// Signs in with these credentials from now on. A store that can do so signs in again on the open link for commands.
    func use(_ credentials: Secret, at node: Int)

    /// Starts to open the link for subscriptions.
    func listen(_ node: Int, _ handler: @escaping (ConnectionEvent) -> Void)
    func stopListening(_ node: Int)

    /// Takes a command for these nodes, which ``flush()`` sends. Nodes without an open link do not get it.
    func send(_ command: Command, to nodes: NodeSet)

    /// Takes a subscription to the channel of a key, or the end of one, for the link for subscriptions.
    func subscribe(_ isWanted: Bool, to key: [UInt8], at node: Int)

    /// Sends all commands that were taken, with one write per node and link. Called at the end of every loop iteration.
    func flush()

    /// When to call ``handleTimer()`` next, in nanoseconds of the loop's time source. Nil for never.
    var deadline: Int64? { get }
    /// Called when ``deadline`` may have passed.
    func handleTimer()

    /// Releases all handlers. By then all links are closed or have ended, and there are no more events.
    func close()
}

extension Transport {
    package func use(_ credentials: Secret, at node: Int) {}
    package var deadline: Int64? { nil }
    package func handleTimer() {}
}
