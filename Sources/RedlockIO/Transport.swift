package import RedlockCore

/// An event on a connection to a node, delivered on the event loop.
package enum ConnectionEvent {
    /// The connection is open: the node has accepted the client and completed the handshake.
    indirect case connected(Handshake)
    /// The first error reply during the handshake. The connection may still open.
    case handshakeError(String)
    /// A batch of answers, in the order of their commands. The first answer belongs to the oldest pending command.
    case answers([Answer])
    /// Messages received on a subscription connection.
    case pushes([Push])
    /// The connection has closed. No further events follow.
    case closed(reason: String, kind: Outage)
}

/// Manages the connections to all nodes. This protocol separates the store-independent part of the client (the driver)
/// from the code for Redis, SQL or etcd.
///
/// Each node has one connection for commands, and one for subscriptions while it has waiters or followers. The driver may open
/// a few more connections, and select one of them for commands.
///
/// A connection starts with a handshake, answers commands in order, and ends with one final event.
///
/// Call all methods on the event loop; handlers are called there too. A handler may be called before the method that
/// caused the event returns. Nodes are numbered as in the configuration.
package protocol Transport: AnyObject {
    /// Starts opening a new connection to the node. Existing connections stay open.
    func connect(_ node: Int, id: ConnectionID, _ handler: @escaping (ConnectionEvent) -> Void)

    /// Sends the node's future commands over the open connection `id`. Discards the commands that were buffered for the
    /// previous connection.
    func select(_ node: Int, id: ConnectionID)

    /// Closes and removes a connection without delivering an event. Must also be called for a connection that has
    /// reported `closed`.
    ///
    /// - Parameter discardUnsent: Whether to discard commands that have not left this machine, so that they never
    ///   arrive.
    func disconnect(_ node: Int, id: ConnectionID, discardUnsent: Bool)

    /// Uses these credentials from now on. If the store supports it, the open command connection authenticates again.
    func use(_ credentials: Secret, at node: Int)

    /// Starts opening the node's subscription connection.
    func listen(_ node: Int, _ handler: @escaping (ConnectionEvent) -> Void)
    func stopListening(_ node: Int)

    /// Buffers a command for these nodes until ``flush()``. Nodes without an open connection are skipped.
    func send(_ command: Command, to nodes: NodeSet)

    /// Subscribes to a key's channel, or unsubscribes if `isWanted` is false. The command is buffered for the node's
    /// subscription connection.
    func subscribe(_ isWanted: Bool, to key: [UInt8], topic: Channel.Topic, at node: Int)

    /// Sends all buffered commands, with one write per connection. Called at the end of every loop iteration.
    func flush()

    /// The time at which to call ``handleTimer()`` next, in nanoseconds of the loop's time source; nil if no timer is
    /// needed.
    var deadline: Int64? { get }
    /// Called when ``deadline`` may have passed.
    func handleTimer()

    /// Releases all handlers. All connections must already be closed. No events are delivered afterwards.
    func close()
}

extension Transport {
    package func use(_ credentials: Secret, at node: Int) {}
    package var deadline: Int64? { nil }
    package func handleTimer() {}
}
