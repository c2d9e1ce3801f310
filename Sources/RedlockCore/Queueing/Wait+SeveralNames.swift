// Where a request for several resources waits.
//
// If 1,000 requests for `[shop, customer]` had a local queue each, all would retry whenever `shop` is released. If they
// joined the queues of all their resources, they would block the free ones. The rule, as on the nodes: *such a request
// is in the ``LocalQueue`` of one of its resources, and moves to the queue of another that it finds unavailable.*
//
// A request moves only after a refusal, or behind a request that has made an attempt. So moves cannot go in a circle
// without a reply from the nodes.

extension Sessions {
    /// Moves a request to the local queue of another of its resources. If the request is older than the first waiter
    /// there, it goes first, so that new requests cannot starve it.
    mutating func move(_ index: Int, to name: ResourceKey, effects: inout Effects) {
        localQueues.leave(index)
        let isOldest = localQueues.firstWaiter(for: name).map { table[index].requestedAt < table[$0].requestedAt }
        enqueue(index, for: name, goesFirst: isOldest == true, effects: &effects)
        // Only the head of a local queue is notified, so the nodes must not reserve a resource for another request.
        if localQueues.isQueued(index), let entry = table[index].queue, entry.hasEntries {
            entry.leave(on: effects.nodes.all, for: table[index].request, effects: &effects)
        }
    }

    /// Returns a resource of the request that another request of this process holds or has asked the nodes for.
    func nameInUse(for index: Int) -> ResourceKey? {
        names(of: index).first { name in
            guard let head = localQueues.head(of: name), head != index else { return false }
            switch table[head].wait {
            case .votes, .backoff: return true
            case .queued, .overdue, .capacity: return false
            }
        }
    }

    /// Returns the resource that blocked an attempt, unless the request is already in that resource's queue.
    func otherName(in refusal: Refusal, of index: Int) -> ResourceKey? {
        guard !concernsQueue(refusal, of: index), let position = refusal.takenName else { return nil }
        return names(of: index).dropFirst(Int(position)).first
    }

    /// Whether a refusal says anything about the resource for which the other requests in the local queue wait.
    func concernsQueue(_ refusal: Refusal, of index: Int) -> Bool {
        refusal.reason != .heldByAnother || refusal.isSplit || refusal.takenName == awaitedName(of: index)
    }

    /// Returns the position, among the request's resources, of the one in whose queue the request waits. Nil for a
    /// request with a single resource.
    func awaitedName(of index: Int) -> UInt8? {
        names(of: index).firstIndex { $0 == localQueues.resource(of: index) }.map(UInt8.init)
    }

    private func names(of index: Int) -> [ResourceKey] {
        guard table[index].request.mode == .several else { return [] }
        return NameList.names(in: table[index].request.key).map(ResourceKey.init)
    }
}
