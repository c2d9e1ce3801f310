import RedlockCore

// Workers that pass leases on. A queue delivers the latest ticket of a resource again and again, to any worker.

struct SimulatedTicket: Sendable {
    let ownerID: OwnerID
    var adoptions = 0
}

extension Clients {
    /// Often makes a ticket of the lease, instead of releasing it. Returns whether it has.
    mutating func detach(_ worker: Int, network: inout Network, timeline: inout Timeline) -> Bool {
        let client = workers[worker].client
        let resource = workers[worker].resource
        guard options.use(of: resource) == .handed, !workers[worker].isLost, !isHealed(at: timeline.now),
            workers[worker].random.chance(perMille: workers[worker].ticket == nil ? 800 : 300),
            let session = workers[worker].session, let ownerID = processes[client].engine.ownerID(of: session)
        else { return false }
        if workers[worker].ticket == nil { tickets[resource] = SimulatedTicket(ownerID: ownerID) }
        timeline.record(.releasing(caller: worker))
        workers[worker].phase = .releasing
        workers[worker].releaseAsked = timeline.now
        feed(.detach(session), to: client, network: &network, timeline: &timeline)
        return true
    }

    /// Chooses what the worker does with the resource's ticket. Returns true if it extends or releases the ticket.
    /// Otherwise its next request adopts the ticket, or is an ordinary one.
    mutating func useTicket(_ worker: Int, of resource: Int, network: inout Network, timeline: inout Timeline) -> Bool {
        workers[worker].ticket = nil
        guard let ticket = tickets[resource]?.ownerID, !isHealed(at: timeline.now) else { return false }
        let verb: Verb
        switch workers[worker].random.below(100) {
        case ..<40: return false
        case ..<92:
            workers[worker].ticket = ticket
            return false
        case ..<99: verb = .extend(milliseconds: options.ttl / 1_000_000)
        default: verb = .release()
        }
        workers[worker].ticketRequest = TicketRequest(verb, key: SimulatedNode.key(of: resource), ticket: ticket)
        continueTicketRequest(worker, network: &network, timeline: &timeline)
        return true
    }

    mutating func continueTicketRequest(_ worker: Int, network: inout Network, timeline: inout Timeline) {
        guard let request = workers[worker].ticketRequest?.nodeRequest else { return }
        // A program uses the lease of its own adopter, and not the ticket.
        let own = workers.filter { $0.client == workers[worker].client }.compactMap(\.session)
            .compactMap(processes[workers[worker].client].engine.ownerID)
        guard !request.commands.contains(where: { own.contains($0.ownerID) }) else {
            workers[worker].ticketRequest = nil
            return think(worker, timeline: &timeline)
        }
        let id = nextAdminRequest()
        workers[worker].ticketRequestID = id
        feed(.adminRequest(id, request), to: workers[worker].client, network: &network, timeline: &timeline)
    }

    mutating func receive(
        ticketAnswers answers: [AdminRequest.Answers], to id: AdminRequestID, timeline: inout Timeline
    ) {
        guard let worker = workers.firstIndex(where: { $0.ticketRequestID == id && $0.phase == .thinking }) else {
            return
        }
        if workers[worker].ticketRequest?.receive(answers) != nil { workers[worker].ticketRequest = nil }
        plan(worker, in: 1, timeline: &timeline)
    }

    mutating func countAdoption(by worker: Int, timeline: inout Timeline) {
        let resource = workers[worker].resource
        guard let ticket = tickets[resource], ticket.ownerID == workers[worker].ticket else { return }
        timeline.mark(ticket.adoptions == 0 ? .adopted : .adoptedAgain)
        tickets[resource]?.adoptions += 1
    }
}
