internal import RedlockCore

/// The recipient of the answers about a lock: the request until the lock is granted, and then the lease.
struct Client {
    let resource: Resource
    /// Counts the requests of this instance.
    let number: Int
    var request: LockRequest?
    var lease: LeaseState?
    /// The token of the lease; nil before the grant.
    var token: Token?
}

/// The clients of all locks, by the locks' places.
struct Clients {
    /// The lock in each place. The array is separate from `clients`, so that comparing a lock retains no client.
    private var locks: [LockID?] = []
    private var clients: [Client?] = []
    private var count = 0

    subscript(_ lock: LockID) -> Client? {
        place(of: lock).flatMap { clients[$0] }
    }

    /// The lease of a lock, without a copy of its client.
    func lease(of lock: LockID) -> LeaseState? {
        place(of: lock).flatMap { clients[$0]?.lease }
    }

    mutating func insert(_ request: LockRequest, as lock: LockID) {
        while clients.count <= lock.place {
            locks.append(nil)
            clients.append(nil)
        }
        locks[Int(lock.place)] = lock
        count += 1
        clients[Int(lock.place)] = Client(resource: request.resource, number: count, request: request)
    }

    /// Takes the request of a lock that is granted now; nil if the lock no longer exists.
    mutating func takeRequest(of lock: LockID) -> LockRequest? {
        guard let place = place(of: lock) else { return nil }
        return clients[place]!.request.take()
    }

    mutating func setLease(_ lease: LeaseState, _ token: Token, of lock: LockID) {
        guard let place = place(of: lock) else { return }
        clients[place]!.lease = lease
        clients[place]!.token = token
    }

    mutating func remove(_ lock: LockID) -> Client? {
        guard let place = place(of: lock) else { return nil }
        locks[place] = nil
        return clients[place].take()
    }

    private func place(of lock: LockID) -> Int? {
        let place = Int(lock.place)
        return place < locks.count && locks[place] == lock ? place : nil
    }
}
