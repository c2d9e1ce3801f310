internal import RedlockServers

/// A server that can be killed, started, paused and resumed: a child process or a container.
///
/// Not thread-safe, except for members that only read.
protocol LiveServer: AnyObject, Sendable {
    /// The port on the loopback interface.
    var port: UInt16 { get }
    /// Whether the server ended although nothing asked it to.
    var hasEnded: Bool { get }
    /// The resources that it uses, if it is a process of ours.
    var usage: ProcessUsage? { get }

    /// Starts the server. Returns when it answers.
    func launch() throws
    func kill()
    func pause()
    func resume()
    /// Sends a Redis command. Nil if there is no answer, and always for other stores.
    @discardableResult func command(_ words: String...) -> BlockingClient.Answer?
}

extension LocalNode: LiveServer {
    var hasEnded: Bool { processID == nil }
    var usage: ProcessUsage? { processID.flatMap(ProcessUsage.init) }

    func launch() throws { try start(port: nil) }
}
