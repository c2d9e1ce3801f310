public import Redlock
internal import RedlockCore
internal import RedlockPlatform
internal import RedlockText

extension Redlock {
    /// The maximum number of resources in one call of ``statuses(of:endingAtQuorum:)``.
    package static let resourcesPerStatus = 1_000

    /// Asks all nodes who holds a lock. The call does not change any lock.
    ///
    /// The client needs read permission. On Redis it also needs permission for `INFO`, unless the quarantine is off.
    ///
    /// Once connected, the call takes one round trip to the slowest node. It waits up to 3 s for a quorum by default,
    /// and then at most one node timeout for the other nodes. A node that does not answer is reported as a
    /// ``LockStatus/Node`` with a failure.
    ///
    /// ```swift
    /// print(try await redlock.status(of: "invoice:42"))
    /// // 'invoice:42' is held by web-3 (pid 4711), owner 9f86d081884c, for another 7.2 s, on 5 of 5 nodes
    /// ```
    ///
    /// - Throws: `RedlockError` with the code `invalidArgument` if the name is empty, too long or reserved, or if
    ///   several names are given.
    public func status(of resource: some ResourceConvertible) async throws(RedlockError) -> LockStatus {
        try await statuses(of: [resource.lockResource])[0]
    }

    /// Asks all nodes who holds each of these locks, in one round trip.
    ///
    /// - Parameter resources: At most 1,000 resources.
    /// - Throws: `RedlockError` with the code `invalidArgument` if there are too many resources, or if a name is empty
    ///   or too long.
    package func statuses(of resources: [Resource], endingAtQuorum: Bool = false) async throws(RedlockError)
        -> [LockStatus]
    {
        guard resources.count <= Self.resourcesPerStatus else {
            throw RedlockError(
                .invalidArgument,
                "too many resources (\(resources.count)); ask for at most \(Self.resourcesPerStatus)")
        }
        return zip(resources, await readKeys(at: try resources.map(configuration.key), endingAtQuorum: endingAtQuorum))
            .map { resource, reports in
                LockStatus(of: resource, keys: reports, nodes: nodes, lists: lists) { vote($0, of: $1) }
            }
    }
}

// MARK: - Breaking a lock

extension Redlock {
    /// The number of owner ID digits that ``breakLock(_:ownerID:ifHolder:)`` accepts.
    private static let ownerIDDigits = 8...40

    /// Forcibly releases another holder's lock. Intended for operators, when the holder cannot be stopped.
    ///
    /// The key is deleted only on nodes where it still has this owner ID, so a later holder is never affected. Waiting
    /// clients are woken. **The holder notices only at its next renewal**, up to 5 s later, and may overlap with the
    /// next holder until then. Without automatic renewal, the holder may not notice until it extends or releases the
    /// lease.
    ///
    /// This method can also remove one reader or permit holder, or end a minimum hold.
    ///
    /// - Parameters:
    ///   - resource: The name of the lock, or several that are locked together.
    ///   - digits: The owner ID of the lease, as reported by ``status(of:)``, or at least its first 8 digits.
    ///   - holder: If given, the lock is broken only if the holder's name contains this text. Must not be empty.
    /// - Returns: The number of nodes that deleted the key; 0 if no node that answered has a key with this owner ID.
    ///   Nodes that cannot be reached now delete it when this client next connects to them.
    /// - Throws: `RedlockError` with the code `heldByAnother` if the holder's name does not match, or with
    ///   `invalidArgument` if the resource, the owner ID or the holder is invalid, or if several owner IDs on the nodes
    ///   begin with these digits.
    public func breakLock(
        _ resource: some ResourceConvertible, ownerID digits: String, ifHolder holder: String? = nil
    ) async throws(RedlockError) -> Int {
        let resource = resource.lockResource
        guard Self.ownerIDDigits.contains(digits.utf8.count),
            digits.utf8.allSatisfy({ (0x30...0x39).contains($0) || (0x61...0x66).contains($0) })
        else {
            throw RedlockError(
                .invalidArgument,
                "the owner ID must have \(Self.ownerIDDigits.lowerBound) to \(Self.ownerIDDigits.upperBound) hexadecimal digits (0-9, a-f)",
                resource: resource)
        }
        guard holder?.isEmpty != true else {
            throw RedlockError(
                .invalidArgument, "the holder's name is empty; specify all or part of the name", resource: resource)
        }
        let keys = try resource.all.map(configuration.key)
        var commands: [Command] = []
        for (key, reports) in zip(keys, await readKeys(at: keys)) {
            let found: Break?
            do {
                found = try Break(key, reports.map { try? $0.get() }, lists: lists, digits: digits)
            } catch {
                throw RedlockError(
                    .invalidArgument, "several owner IDs begin with \(digits); specify all \(OwnerID.digits) digits",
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
