internal import RedlockIO
internal import RedlockRedis

/// Queries a server directly, without a lock client. Every call blocks the calling thread.
enum Probe {
    /// Starts a transport on an event loop of its own. The caller must end it.
    static func startTransport(_ make: (EventLoop) -> any Transport) throws(ProbeFailure) -> BlockingTransport {
        do throws(EventLoop.SystemError) {
            return try BlockingTransport(make)
        } catch {
            throw .connection(.noDescriptor(error.description))
        }
    }

    static func connect(
        _ address: NodeAddress, until deadline: Int64, expecting content: ReplyReader.Content = .answers
    )
        throws(ProbeFailure) -> BlockingConnection
    {
        do throws(BlockingConnection.Failure) {
            return try BlockingConnection(to: address, until: deadline, expecting: content)
        } catch {
            throw .connection(error)
        }
    }

    static func ask(
        _ commands: [[String]], connection: inout BlockingConnection
    ) throws(ProbeFailure) -> [Reply] {
        try ask(commands.map { $0.words }, connection: &connection)
    }

    static func ask(
        _ commands: [[[UInt8]]], connection: inout BlockingConnection
    ) throws(ProbeFailure) -> [Reply] {
        do throws(BlockingConnection.Failure) {
            return try connection.ask(commands)
        } catch {
            throw .connection(error)
        }
    }

    static func signIn(
        _ address: NodeAddress, connection: inout BlockingConnection
    ) throws(ProbeFailure) {
        if let words = address.signIn, let text = try refusal(of: words, connection: &connection) {
            throw .signIn(address.withoutPasswords(text))
        }
        let select = ["SELECT", String(address.database)]
        if address.database != 0, let text = try refusal(of: select, connection: &connection) { throw .database(text) }
        if let text = try refusal(of: ["PING"], connection: &connection), text.hasPrefix("NOAUTH") {
            throw .signIn(text)
        }
    }

    /// Sends a command, and returns the text of its error reply; nil if the command succeeds. Throws if the server
    /// rejects the whole connection.
    private static func refusal(
        of command: [String], connection: inout BlockingConnection
    ) throws(ProbeFailure) -> String? {
        let reply = try ask([command], connection: &connection)[0]
        guard case .error(let text) = reply else { return nil }
        if reply.turnsAway { throw .turnedAway(text) }
        return text
    }
}
