internal import RedlockCore
internal import RedlockPlatform

extension Redlock {
    /// A serialized lease that can be passed to another process; see ``Lease/detach()`` and
    /// ``Redlock/adopt(_:autoRenew:)``.
    ///
    /// A ticket is a string without spaces: `redlock1.OWNER.TTL.FENCING.RESOURCE.PREFIX.NODES`. The TTL is in
    /// milliseconds; the resource, the key prefix and a digest of each node's address are in hexadecimal digits.
    ///
    /// **Anyone with the ticket and write access to the nodes can end the lease.** Give it to only one process: if two
    /// processes adopt it, both hold the lock.
    public struct LeaseTicket: Hashable, Sendable {
        /// The locked resource.
        public let resource: Resource
        /// The TTL of the lease. The TTL restarts when the lease is detached, and again when it is adopted.
        public let ttl: Duration
        /// The fencing token of the lease; nil if the lease has none.
        public let fencingToken: Int64?
        let ownerID: OwnerID
        let origin: TicketOrigin

        /// The key prefix of the client that made the ticket.
        package var keyPrefix: [UInt8] { origin.keyPrefix }

        package init(_ lease: Lease) {
            resource = lease.resource
            ttl = Duration(lease.ttl)
            fencingToken = lease.fencingTokenIfAny
            ownerID = lease.state.ownerID
            origin = TicketOrigin(lease.redlock)
        }
    }
}

extension Redlock.LeaseTicket: LosslessStringConvertible {
    private static let mark = "redlock1"

    /// The ticket as a string without spaces.
    public var description: String {
        let milliseconds = Int64(ttl / .milliseconds(1))
        let lease = [
            ownerID.description, String(milliseconds), fencingToken.map(String.init) ?? "-",
            Self.digits(resource.bytes),
        ]
        return ([Self.mark] + lease + [Self.digits(origin.keyPrefix), origin.nodesText]).joined(separator: ".")
    }

    /// Parses a ticket; returns nil if the text is not a valid ticket.
    public init?(_ description: String) {
        let parts = description.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count == 7, parts[0] == Self.mark, let ownerID = OwnerID([UInt8](parts[1].utf8)),
            let milliseconds = Int64(parts[2]), milliseconds > 0,
            .milliseconds(milliseconds) <= Redlock.Configuration.ttlLimits.upperBound,
            let name = Self.bytes(parts[4]), !name.isEmpty
        else { return nil }
        if parts[3] == "-" {
            fencingToken = nil
        } else {
            guard let token = Int64(parts[3]), token > 0 else { return nil }
            fencingToken = token
        }
        guard let keyPrefix = Self.bytes(parts[5]), name.count + keyPrefix.count <= Limits.resourceBytes,
            let origin = TicketOrigin(keyPrefix: keyPrefix, nodesText: parts[6])
        else { return nil }
        self.origin = origin
        self.ownerID = ownerID
        ttl = .milliseconds(milliseconds)
        resource = Resource(bytes: name)
    }

    private static func digits(_ bytes: [UInt8]) -> String { bytes.map(\.hexDigits).joined() }

    private static func bytes(_ digits: Substring) -> [UInt8]? {
        let digits = Array(digits.utf8)
        guard digits.count.isMultiple(of: 2) else { return nil }
        var bytes: [UInt8] = []
        for index in stride(from: 0, to: digits.count, by: 2) {
            guard let byte = UInt8(String(decoding: digits[index...(index + 1)], as: UTF8.self), radix: 16) else {
                return nil
            }
            bytes.append(byte)
        }
        return bytes
    }
}

extension Redlock.LeaseTicket: Codable {
    /// Encodes the ticket as a string.
    public func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(description)
    }

    /// Decodes a ticket from a string.
    public init(from decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        guard let ticket = LeaseTicket(try container.decode(String.self)) else {
            throw DecodingError.dataCorruptedError(in: container, debugDescription: "invalid lease ticket")
        }
        self = ticket
    }
}

// MARK: - Passing a lease to another process

extension Redlock.Lease {
    /// Ends the lease in this process and leaves the lock held, for another process to adopt.
    ///
    /// The lease is extended first, and is not renewed after that. If no process adopts the ticket within the TTL of
    /// that extension, the lock expires. After this call, the lease behaves as if it had been released.
    ///
    /// The call also waits for the slower nodes to answer or time out, for at most a tenth of the TTL. A cancelled task
    /// stops waiting and still gets the ticket.
    ///
    /// No process restores a ticket's key, and the quarantine covers only a TTL of up to 60 s. With a longer TTL, the
    /// call therefore waits up to 10 s until a quorum has the key on disk and on its replicas, and cannot evict it.
    /// Redis needs `appendonly yes` for that. The check is skipped if you have set
    /// ``Redlock/Configuration/quarantine``. If the check fails, this process still holds the lease.
    ///
    /// - Throws: ``RedlockError`` with the code `notExtended`, `expired`, `lost` or `released` if the lease could not
    ///   be extended, or with `invalidArgument` if it is not an exclusive lock of one resource, or has a minimum hold.
    ///   If the nodes cannot keep the key, the code is `invalidArgument`, and if they do not in time, `unavailable`.
    public func detach() async throws(RedlockError) -> Redlock.LeaseTicket {
        guard mode == .exclusive, !state.withLock({ $0.hasMinimumHold }) else {
            throw RedlockError(
                .invalidArgument,
                "only an exclusive lock on one resource, with no minimum hold, can be converted to a ticket",
                resource: resource)
        }
        try await extend()
        await waitForSlowerNodes()
        try await TicketCheck(resource, ttl: Duration(ttl), of: redlock)?.waitUntilKept(self)
        return try await detachWithoutExtension()
    }

    /// Waits up to a tenth of the TTL for the slower nodes to set or extend the lease's key too.
    ///
    /// No client restores a detached lease's key. If the process exited before a slow node got the key, the lock might
    /// not survive the failure of another node.
    package func waitForSlowerNodes() async {
        // Use a read as a barrier: each node replies in order, so the read finishes after the lease's commands.
        var read = AdminRequest.read([redlock.configuration.keyPrefixBytes + resource.bytes])
        read.latestEnd = driver.clock.now() + ttl / 10
        let promise = ReplyPromise<[AdminRequest.Answers]>()
        _ = await promise.waitCancellably(on: driver.time, or: { [] }) { driver.post(.adminRequest(read, promise)) }
    }

    /// Converts the lease into a ticket, like `detach()`, but does not extend the lease first. Use this only for a
    /// lease that was just granted or extended.
    package func detachWithoutExtension() async throws(RedlockError) -> LeaseTicket {
        let promise = ReplyPromise<Bool>()
        guard await promise.wait(on: driver.time, { driver.post(.detach(session, promise)) }) else {
            throw loss ?? RedlockError(.released, "the lease was released", resource: resource)
        }
        return LeaseTicket(self)
    }
}

extension Redlock {
    /// Converts a ticket into a lease: extends the lock's keys, and returns once a quorum of nodes has confirmed the
    /// extension.
    ///
    /// The call does not wait for the lock, only for the replies to at most two commands (see
    /// ``Configuration/nodeTimeout``). A failure releases nothing: nodes that responded have extended their keys, and
    /// you can retry until the ticket's TTL expires. Use the same nodes and key prefix as the ``Redlock`` that created
    /// the ticket.
    ///
    /// - Parameters:
    ///   - ticket: The ticket that ``Lease/detach()`` returned.
    ///   - autoRenew: Whether the lease is renewed until it is released.
    /// - Throws: ``RedlockError`` with the code `lost` if the lease has ended, or `unavailable` if too few nodes
    ///   answered. The code is `invalidArgument` if the ticket's key prefix is not this client's, or if the ticket
    ///   needs a larger quorum than this client uses. Other possible codes are `expired` and `shutDown`.
    public func adopt(_ ticket: LeaseTicket, autoRenew: Bool = true) async throws(RedlockError) -> Lease {
        let key = try configuration.key(of: ticket.resource)
        try checkOrigin(of: ticket)
        try configuration.checkTTL(ticket.ttl, of: ticket.resource)
        let request = LockRequest()
        let driver = driver(for: key)
        var details = plainRequest
        details.key = key
        details.ttl = Nanoseconds(ticket.ttl)
        details.deadline = driver.clock.now()
        details.maximumAttempts = 1
        details.autoRenew = autoRenew
        driver.post(
            .adopt(request, ticket.resource, details, Adoption(ticket.ownerID, fencingToken: ticket.fencingToken)))
        // Ignore cancellation, so that a cancelled task also gets the lease. Cancelling the adoption would either
        // release the lock, or leave the caller unsure whether the lock is still held.
        await Suspension.wait(on: driver.time) { request.suspend($0) }
        do throws(RedlockError) {
            return try request.takeLease(Lease.self, of: ticket.resource, ttl: details.ttl, from: self, driver: driver)
        } catch {
            guard error.code == .heldByAnother else { throw error }
            guard await isOver(ticket, key: key) else {
                throw RedlockError(
                    .unavailable,
                    "too few nodes extended the ticket's lease; it may still be held, so retry",
                    resource: ticket.resource, votes: error.votes)
            }
            throw RedlockError(
                .lost, "the ticket's lease has expired, was released, or was lost by the nodes",
                resource: ticket.resource,
                votes: error.votes)
        }
    }

    /// Releases the lock of a ticket: deletes its key on each node where the key still has the ticket's owner ID.
    ///
    /// The call is safe to retry, and never extends the lock. It uses the ticket's key prefix, and waits for the
    /// replies to at most two commands (see ``Configuration/nodeTimeout``). Quarantined nodes count towards the quorum.
    ///
    /// - Returns: False if the lock was already expired, lost or released. Another client may have acquired the lock
    ///   meanwhile.
    /// - Throws: ``RedlockError`` with the code `unavailable` if no quorum of the ticket's nodes confirmed that the key
    ///   is gone.
    @discardableResult
    public func release(_ ticket: LeaseTicket) async throws(RedlockError) -> Bool {
        let origin = ticket.origin
        let key = origin.keyPrefix + ticket.resource.bytes
        let reports = await readKeys(at: [key])[0]
        let votes = zip(await driver(for: key).adminRequest(.release(key: key, ownerID: ticket.ownerID)), reports).map {
            answers, report -> Vote in
            if let answer = answers.all.first { return answer.vote }
            // The node did not reply to the release. If the read above also failed on this node, report the read's
            // error, because that error explains why there is no connection.
            if case .failure(let failure) = report { return .failed(failure) }
            return .failed(answers.failure ?? .timedOut)
        }
        let deleted = votes.count { $0 == .granted }
        let confirming = zip(databases, votes).filter { $1 == .granted || $1 == .missing }.map(\.0)
        guard origin.isFreed(by: confirming, deleted: deleted) else {
            throw RedlockError(
                .unavailable,
                "too few of the ticket's nodes confirmed the release; the lock may last for the rest of its ttl",
                resource: ticket.resource, votes: driver.votes(votes))
        }
        let lacking = zip(databases, votes).filter { $1 == .missing }.map(\.0)
        return !origin.isFreed(by: lacking, deleted: 0)
    }

    /// Whether the ticket's node lists differ from this client's. Two addresses of one server count as different nodes.
    package func hasOtherNodes(than ticket: LeaseTicket) -> Bool {
        ticket.origin.lists != TicketOrigin(self).lists
    }

    /// Whether the ticket's lease has certainly ended: the nodes that still have its key do not form a quorum. A node
    /// that does not answer is assumed to have the key. While nodes are being replaced, a quorum must be ruled out in
    /// both the old and the new node list.
    private func isOver(_ ticket: LeaseTicket, key: [UInt8]) async -> Bool {
        guard ticket.origin.sharesList(with: self) else { return false }
        let keys = await readKeys(at: [key])[0].map { try? $0.get() }
        let possible = NodeSet(first: keys.count).filter {
            keys[$0] == nil || keys[$0]?.value?.owner?.ownerID == ticket.ownerID
        }
        return !majority.isMetInOneList(by: possible)
    }

    private func checkOrigin(of ticket: LeaseTicket) throws(RedlockError) {
        let origin = ticket.origin
        guard origin.keyPrefix == configuration.keyPrefixBytes else {
            throw RedlockError(
                .invalidArgument,
                "the ticket was issued with the key prefix '\(origin.keyPrefix.printable)'; use the same prefix",
                resource: ticket.resource)
        }
        guard quorum >= origin.quorum || origin.sharesList(with: self) else {
            throw RedlockError(
                .invalidArgument,
                "the ticket needs a quorum of \(origin.quorum) nodes, but this client's quorum is \(quorum); use the same nodes",
                resource: ticket.resource)
        }
    }
}
