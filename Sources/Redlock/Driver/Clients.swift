internal import RedlockCore

/// The recipient of the answers about a lock: the request until the lock is granted, and then the lease.
struct Client {
    fileprivate enum Recipient {
        case request(LockRequest)
        case lease(LeaseState)
    }

    let resource: Resource
    /// Counts the requests of this instance.
    let number: Int
    fileprivate var recipient: Recipient

    var request: LockRequest? { if case .request(let request) = recipient { request } else { nil } }
    var lease: LeaseState? { if case .lease(let lease) = recipient { lease } else { nil } }
}

/// The clients of all locks, by the locks' places.
struct Clients {
    private struct Place {
        /// That of the client's lock.
        var generation: UInt32 = 0
        var client: Client?
    }

    private var places: [Place] = []
    private var count = 0

    subscript(_ lock: LockID) -> Client? {
        place(of: lock).flatMap { places[$0].client }
    }

    /// The lease of a lock, without a copy of its client.
    func lease(of lock: LockID) -> LeaseState? {
        place(of: lock).flatMap { places[$0].client?.lease }
    }

    mutating func insert(_ request: LockRequest, of resource: Resource, as lock: LockID) {
        while places.count <= lock.place { places.append(Place()) }
        count += 1
        let client = Client(resource: resource, number: count, recipient: .request(request))
        places[Int(lock.place)] = Place(generation: lock.generation, client: client)
    }

    /// Returns the request of a lock that is granted now; nil if the lock no longer exists.
    mutating func replaceRequest(of lock: LockID, by lease: LeaseState) -> LockRequest? {
        guard let place = place(of: lock) else { return nil }
        defer { places[place].client?.recipient = .lease(lease) }
        return places[place].client?.request
    }

    mutating func remove(_ lock: LockID) -> Client? {
        place(of: lock).flatMap { places[$0].client.take() }
    }

    private func place(of lock: LockID) -> Int? {
        let place = Int(lock.place)
        return place < places.count && places[place].generation == lock.generation ? place : nil
    }
}
