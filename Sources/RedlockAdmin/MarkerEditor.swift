import Redlock
package import RedlockCore
package import RedlockIO
package import RedlockRedis

/// Reads and replaces a node's ``DataLossMarker``, the record of its last data loss. Used by operator commands, on
/// Redis, SQL and etcd. All calls block.
package final class MarkerEditor {
    struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    /// The timeout for each step: connecting, and writing the marker.
    private static let timeout = Nanoseconds.seconds(10)

    package private(set) var serverInfo: ServerInfo
    private let transport: BlockingTransport

    /// Connects to the node and reads its marker.
    package init(_ address: NodeAddress, keys: KeySpace, for purpose: RedisTransport.Purpose) throws {
        let transport = try BlockingTransport {
            TransportFactory.make(to: [address], loop: $0, identity: .anonymous, keys: keys, for: purpose)
        }
        do {
            guard case .connected(let handshake) = try Self.nextEvent(of: transport) else {
                throw Failure(description: "the server sent an unexpected reply")
            }
            switch handshake.primary {
            case .failure(let error): throw Failure(description: error.text)
            case .success(let serverInfo) where serverInfo.clock == nil:
                throw Failure(description: serverInfo.clockProblem ?? "the data-loss marker cannot be read")
            case .success(let serverInfo): self.serverInfo = serverInfo
            }
        } catch {
            transport.end()
            throw error
        }
        self.transport = transport
    }

    deinit { transport.end() }

    /// Returns one editor for each data-loss marker of the node. A cluster has one marker per partition.
    package static func all(of address: NodeAddress, keySpaces: [KeySpace], for purpose: RedisTransport.Purpose) throws
        -> [MarkerEditor]
    {
        let first = try MarkerEditor(address, keys: keySpaces[0], for: purpose)
        guard first.transport.inspect({ ($0 as? RedisTransport)?.location(of: 0)?.keys.isOnCluster }) == true else {
            return [first]
        }
        return [first] + (try keySpaces.dropFirst().map { try MarkerEditor(address, keys: $0, for: purpose) })
    }

    /// Stores a data-loss marker that says the node had no locks to lose, so clients skip the quarantine. Throws if a
    /// client has noticed a loss since the marker was read.
    package func declareEmpty() throws {
        if try replaceMarker() { return }
        // The first client may have reached the new server just now.
        transport.send([Command(asking: .identity)])
        if case .answers(let answers) = try Self.nextEvent(of: transport),
            case .identity(.server(let info)) = answers.first
        {
            serverInfo = info
        }
        guard try serverInfo.ownMarker?.cause == .declaredEmpty || serverInfo.looksNew && replaceMarker() else {
            throw Failure(description: "a client has just changed the data-loss marker; try again")
        }
    }

    private func replaceMarker() throws -> Bool {
        var marker = DataLossMarker(for: serverInfo, random: .random(in: 0 ... .max), cause: .declaredEmpty)
        // Waiting clients would take a new ID for another loss of data.
        marker.id = serverInfo.ownMarker?.id ?? marker.id
        transport.send([Command(marker: marker.description, insteadOf: serverInfo.marker)])
        guard case .answers(let answers) = try Self.nextEvent(of: transport) else { return false }
        if case .failed(let error) = answers.first { throw Failure(description: error.text) }
        return answers == [.granted]
    }

    private static func nextEvent(of transport: BlockingTransport) throws -> ConnectionEvent {
        let deadline = BootClock.nanoseconds + timeout.count
        while let event = transport.next(until: deadline) {
            if case .closed(let reason, _) = event { throw Failure(description: reason) }
            if case .handshakeError = event { continue }
            return event
        }
        throw Failure(description: "the server did not answer within \(timeout.secondsRoundedUp) s")
    }
}
