import Redlock
package import RedlockCore
package import RedlockIO
package import RedlockRedis

/// Reads and replaces the ``DataLossMarker`` of one node of any store, for an operator. It blocks.
package final class MarkerEditor {
    struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    /// How long a node may take for each step.
    private static let timeout = Nanoseconds.seconds(10)

    package let serverInfo: ServerInfo
    private let transport: BlockingTransport

    /// Connects, and reads the record.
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
                throw Failure(description: serverInfo.hidden ?? "the node record cannot be read")
            case .success(let serverInfo): self.serverInfo = serverInfo
            }
        } catch {
            transport.end()
            throw error
        }
        self.transport = transport
    }

    deinit { transport.end() }

    /// An editor for each record of the node. On a cluster, every partition has one.
    package static func all(of address: NodeAddress, keySpaces: [KeySpace], for purpose: RedisTransport.Purpose) throws
        -> [MarkerEditor]
    {
        let first = try MarkerEditor(address, keys: keySpaces[0], for: purpose)
        guard first.transport.inspect({ ($0 as? RedisTransport)?.location(of: 0)?.keys.isOnCluster }) == true else {
            return [first]
        }
        return [first] + (try keySpaces.dropFirst().map { try MarkerEditor(address, keys: $0, for: purpose) })
    }

    /// Stores a record without a quarantine, unless a client has changed the old one meanwhile.
    package func declareEmpty() throws {
        let marker = DataLossMarker(
            incarnation: serverInfo.incarnation, id: .random(in: 0 ... .max), cause: .declaredEmpty)
        transport.send([Command(marker: marker.description, insteadOf: serverInfo.marker)])
        switch try Self.nextEvent(of: transport) {
        case .answers([.granted]): return
        case .answers(let answers):
            if case .failed(let error) = answers.first { throw Failure(description: error.text) }
        default: break
        }
        throw Failure(description: "a client has just changed the node record; try again")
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
