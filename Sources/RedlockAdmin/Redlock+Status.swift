public import Redlock
internal import RedlockCore
internal import RedlockPlatform

extension Redlock {
    /// Most resources that one call of ``statuses(of:)`` takes.
    package static let resourcesPerStatus = 1_000

    /// Asks all nodes who holds a lock. It changes no lock, and needs permission to read. On Redis that includes `INFO`, unless the
    /// quarantine is off.
    ///
    /// It takes one round trip to the slowest node, at most the node timeout, once connected. A node that does not answer is a ``LockStatus/Node``
    /// with a failure.
    ///
    /// ```swift
    /// print(try await redlock.status(of: "invoice:42"))
    /// // 'invoice:42' is held by web-3 (pid 4711), owner 9f86d081884c, for another 7.2 s, on 5 of 5 nodes
    /// ```
    ///
    /// - Throws: `RedlockError` with the code `invalidArgument` if the name is empty, too long or reserved, or if several are given.
    public func status(of resource: some ResourceConvertible) async throws(RedlockError) -> LockStatus {
        try await statuses(of: [resource.lockResource])[0]
    }

    /// Asks all nodes who holds each of these locks, in one round trip.
    ///
    /// - Parameter resources: At most 1,000.
    /// - Throws: `RedlockError` with the code `invalidArgument` if there are more, or if a name is empty or too long.
    package func statuses(of resources: [Resource], endingAtQuorum: Bool = false) async throws(RedlockError)
        -> [LockStatus]
    {
        guard resources.count <= Self.resourcesPerStatus else {
            throw RedlockError(
                .invalidArgument,
                "\(resources.count) resources are too many; ask for at most \(Self.resourcesPerStatus)")
        }
        return zip(resources, await readKeys(at: try resources.map(configuration.key), endingAtQuorum: endingAtQuorum))
            .map { resource, reports in
                LockStatus(of: resource, keys: reports, nodes: nodes, lists: lists) { vote($0, of: $1) }
            }
    }
}

// MARK: - Taking a lock away

extension Redlock {
    /// How many digits of an owner ID ``breakLock(_:ownerID:ifHolder:)`` takes.
    private static let ownerIDDigits = 8...40

    /// Takes a lock away from a holder that does not release it. For operators, when nobody can stop the holder.
    ///
    /// It deletes the key on each node where it still holds this owner ID, so it never ends the lease of a successor.
    /// Clients that wait are woken. **The holder learns of it at its next renewal**, up to 5 s later, and may work beside the next
    /// holder until then. Without automatic renewal, it learns of it only when it extends or releases the lease.
    ///
    /// It also removes one reader or one holder of a permit, and ends a minimum hold.
    ///
    /// - Parameters:
    ///   - resource: The name of the lock, or several that are locked together.
    ///   - digits: The owner ID of the lease, as ``status(of:)`` has it, or at least its first 8 digits.
    ///   - holder: If it is given, the lock is only taken away if the holder's name contains this text. Not empty.
    /// - Returns: How many nodes deleted the key; 0 if no node that answered has a key with this owner ID. Nodes that cannot be reached
    ///   now delete it when this client next connects to them.
    /// - Throws: `RedlockError` with the code `heldByAnother` if the holder has another name, or with `invalidArgument` if the
    ///   resource, the owner ID or the holder is invalid, or if several owner IDs on the nodes begin with these digits.
    public func breakLock(
        _ resource: some ResourceConvertible, ownerID digits: String, ifHolder holder: String? = nil
    ) async throws(RedlockError) -> Int {
        let resource = resource.lockResource
        guard Self.ownerIDDigits.contains(digits.utf8.count),
            digits.utf8.allSatisfy({ (0x30...0x39).contains($0) || (0x61...0x66).contains($0) })
        else {
            throw RedlockError(
                .invalidArgument,
                "the owner ID has \(Self.ownerIDDigits.lowerBound) to \(Self.ownerIDDigits.upperBound) digits, 0 to 9 and a to f",
                resource: resource)
        }
        guard holder?.isEmpty != true else {
            throw RedlockError(.invalidArgument, "the holder's name is empty; give a part of it", resource: resource)
        }
        let keys = try resource.all.map(configuration.key)
        var commands: [Command] = []
        for (key, reports) in zip(keys, await readKeys(at: keys)) {
            let found: Break?
            do {
                found = try Break(key, reports.map { try? $0.get() }, lists: lists, digits: digits)
            } catch {
                throw RedlockError(
                    .invalidArgument, "several owner IDs begin with \(digits): give all \(OwnerID.digits) digits",
                    resource: resource)
            }
            if let holder, let name = found?.label, !name.contains(holder) {
                throw RedlockError(
                    .heldByAnother, "the holder is '\(name.printable)', not '\(holder.excerpt())'", resource: resource)
            }
            commands += found?.commands ?? []
        }
        return await send(commands).count
    }
}
