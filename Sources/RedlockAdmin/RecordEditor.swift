import Redlock
package import RedlockCore
package import RedlockIO
package import RedlockRedis

/// Reads and replaces the ``NodeRecord`` of one node of any store, for an operator. It blocks.
package final class RecordEditor {
    struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    /// How long a node may take for each step.
    private static let timeout = Nanoseconds.seconds(10)

    package let facts: NodeFacts
    private let link: BlockingLink

    /// Connects, and reads the record.
    package init(_ address: NodeAddress, keys: KeySpace, for purpose: RedisLinks.Purpose) throws {
        let link = try BlockingLink {
            StoreLinks.make(to: [address], loop: $0, identity: .anonymous, keys: keys, for: purpose)
        }
        do {
            guard case .connected(let handshake) = try Self.nextEvent(of: link) else {
                throw Failure(description: "the server sent an unexpected reply")
            }
            switch handshake.primary {
            case .failure(let error): throw Failure(description: error.text)
            case .success(let facts) where facts.clock == nil:
                throw Failure(description: facts.hidden ?? "the node record cannot be read")
            case .success(let facts): self.facts = facts
            }
        } catch {
            link.end()
            throw error
        }
        self.link = link
    }

    deinit { link.end() }

    /// An editor for each record of the node. On a cluster, every partition has one.
    package static func all(of address: NodeAddress, keySpaces: [KeySpace], for purpose: RedisLinks.Purpose) throws
        -> [RecordEditor]
    {
        let first = try RecordEditor(address, keys: keySpaces[0], for: purpose)
        guard first.link.inspect({ ($0 as? RedisLinks)?.location(of: 0)?.keys.isOnCluster }) == true else {
            return [first]
        }
        return [first] + (try keySpaces.dropFirst().map { try RecordEditor(address, keys: $0, for: purpose) })
    }

    /// Stores a record without a quarantine, unless a client has changed the old one meanwhile.
    package func declareEmpty() throws {
        let record = NodeRecord(incarnation: facts.incarnation, id: .random(in: 0 ... .max), cause: .declaredEmpty)
        link.send([Command(record: record.description, insteadOf: facts.record)])
        switch try Self.nextEvent(of: link) {
        case .answers([.granted]): return
        case .answers(let answers):
            if case .failed(let error) = answers.first { throw Failure(description: error.text) }
        default: break
        }
        throw Failure(description: "a client has just changed the node record; try again")
    }

    private static func nextEvent(of link: BlockingLink) throws -> LinkEvent {
        let deadline = BootClock.nanoseconds + timeout.count
        while let event = link.next(until: deadline) {
            if case .closed(let reason, _) = event { throw Failure(description: reason) }
            if case .handshakeError = event { continue }
            return event
        }
        throw Failure(description: "the server did not answer within \(timeout.secondsRoundedUp) s")
    }
}
