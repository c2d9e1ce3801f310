internal import RedlockCore

/// One connection to a SQL server, made with the client library of its store. It works on the event loop, and calls its
/// handler there.
protocol SQLConnection: AnyObject {
    func open()

    /// Carries statements out in one transaction. Call it when the connection is open, and again after its outcome.
    func run(_ statements: [SQLStatement])

    /// Whether it can subscribe to keys. Known when it is open.
    var canListen: Bool { get }

    /// When the name lookup had ended, on the `BootClock`. Known when it is open.
    var resolvedAt: Int64? { get }

    /// Ends it without an event.
    ///
    /// - Parameter discardUnsent: Whether to drop what has not left this machine, and not to send it later.
    func close(discardUnsent: Bool)
}

enum SQLEvent {
    /// The server accepted the client, and knows its statements.
    case opened
    /// The transaction was committed. `server` names the server that did it, if a proxy may have chosen another one than before.
    case committed([SQLResult], server: SQLResult? = nil)
    /// The transaction was rolled back.
    case rolledBack(SQLFailure)
    /// A message for the subscribers of the key.
    case message(key: [UInt8], payload: [UInt8])
    /// The connection is over. Nothing follows.
    case closed(reason: String, kind: Outage)
}
