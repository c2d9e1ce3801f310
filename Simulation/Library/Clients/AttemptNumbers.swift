import RedlockCore

/// Identifies the attempt that a command belongs to, for the history. Each attempt has its own owner ID, and attempts
/// are numbered in the order in which their owner IDs first appear.
struct AttemptNumbers: Sendable {
    private let resources: Int
    /// The latest attempt of each client on each resource; -1 for none.
    private var latest: [Int32]
    private var ownerIDs: [OwnerID] = []
    private var numbers: [OwnerID: Int32] = [:]

    /// How many of the latest owner IDs are compared before the lookup by hash. Most commands carry one of these.
    private static let recent = 8

    init(clients: Int, resources: Int) {
        self.resources = resources
        latest = Array(repeating: -1, count: clients * resources)
    }

    /// The latest attempt of a client on a resource; -1 if there is none.
    func latest(of client: Int, on resource: Int) -> Int32 { latest[client * resources + resource] }

    mutating func makeLatest(_ number: Int32, client: Int, resource: Int) {
        latest[client * resources + resource] = number
    }

    func number(of ownerID: OwnerID) -> Int32? {
        var index = ownerIDs.count - 1
        let last = max(0, ownerIDs.count - Self.recent)
        while index >= last {
            if ownerIDs[index] == ownerID { return Int32(index) }
            index -= 1
        }
        return last == 0 ? nil : numbers[ownerID]
    }

    mutating func add(_ ownerID: OwnerID) -> Int32 {
        let number = Int32(ownerIDs.count)
        ownerIDs.append(ownerID)
        numbers[ownerID] = number
        return number
    }

}
