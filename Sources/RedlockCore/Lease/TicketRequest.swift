/// Extends or releases the key of a ticket, whether or not it is adopted. This type does no I/O.
///
/// An adopter's key has another owner ID; see ``Adoption``. The rule: *send the command for each owner ID of the lease
/// that is known, and read the key. Repeat that if a node shows another one.*
package struct TicketRequest: Sendable {
    /// The read, the commands, and two repetitions for adoptions that come in between.
    private static let maximumRounds = 4

    private let verb: Verb
    private let key: [UInt8]
    private let ticket: OwnerID
    private var ownerIDs: [OwnerID]
    private var votes: [Vote] = []
    private var rounds = 0

    /// - Parameter ticket: The owner ID in the ticket.
    package init(_ verb: Verb, key: [UInt8], ticket: OwnerID) {
        self.verb = verb
        self.key = key
        self.ticket = ticket
        // A release does not wait for a node's first connection, so it follows a read that does.
        ownerIDs = verb == .release() ? [] : [ticket]
    }

    /// Returns the request that gives an extended ticket's key back to the nodes that lack it, as a holder's
    /// ``Repairs`` do. Returns nil if there are none, or if the ticket has an adopter, who does that itself.
    package var repairRequest: AdminRequest? {
        let lacking = NodeSet(first: votes.count).filter { votes[$0] == .missing }
        guard case .extend(let milliseconds) = verb, ownerIDs == [ticket], !lacking.isEmpty else { return nil }
        var request = AdminRequest.send([Command(.verb(.repair(milliseconds: milliseconds)), key: key, ownerID: ticket)]
        )
        request.nodes = lacking
        return request
    }

    package var nodeRequest: AdminRequest {
        let commands = ownerIDs.map { ownerID in
            var command = Command(.verb(verb), key: key, ownerID: ownerID)
            command.isForeign = command.isRelease
            command.scriptMode = .source
            return command
        }
        return .send(commands + [Command(asking: .key, key: key)])
    }

    /// Returns each node's vote, or nil if the ``nodeRequest`` must be sent again. A vote is `granted` if the node has
    /// carried out the command, and `missing` if it has no key of the ticket's lease.
    package mutating func receive(_ answers: [AdminRequest.Answers]) -> [Vote]? {
        let hasOnlyRead = ownerIDs.isEmpty
        if hasOnlyRead { ownerIDs = [ticket] }
        if rounds == 0 { votes = answers.map { _ in .pending } }
        rounds += 1
        for (node, answers) in answers.enumerated() where votes[node] != .granted {
            let vote = vote(of: answers)
            // The first failure says best why a node is unreachable.
            if !(vote.isFailure && votes[node].isFailure) { votes[node] = vote }
        }
        let isDecided = !hasOnlyRead && !votes.contains(.pending)
        return isDecided || rounds == Self.maximumRounds ? votes : nil
    }

    private mutating func vote(of answers: AdminRequest.Answers) -> Vote {
        if answers.all.contains(where: { $0.vote == .granted }) { return .granted }
        if let error = answers.all.first(where: { $0.errorKind != nil }) { return error.vote }
        guard case .key(let report) = answers.all.last else { return .failed(answers.failure ?? .timedOut) }
        guard let owner = report.value?.owner?.ownerID, owner.isOfSameLease(as: ticket) else { return .missing }
        if !ownerIDs.contains(owner) { ownerIDs.append(owner) }
        return .pending
    }
}
