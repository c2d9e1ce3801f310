internal import RedlockCore
internal import RedlockIO
internal import RedlockJSON

/// A request's place in the wait queue of a lock.
///
/// If the waiters watched the lock, each release would reach all of them. The rule: *a waiter has an entry in the
/// lock's queue, and a turn key below a prefix that only its client watches. An acquire fails if an entry sorts before
/// its own. A release deletes the turn key of the first entry.*
///
/// | Key | Value |
/// | --- | --- |
/// | `redlock/queue/QUEUE-ORDER` | `CLIENT LABEL` |
/// | `redlock/turn/CLIENT/ORDER-NAME` | empty |
///
/// Both keys are attached to one of the ``EtcdWaiterLeases``. A transaction cannot delete a key that it has only just
/// found. So a grant reads the next waiter, and its release needs a second transaction only if another is first by then.
struct EtcdPlace: Sendable {
    private static let separator = UInt8(ascii: "-")
    private static let orderDigits = WaitQueue.Order.last.description.utf8.count

    let key: [UInt8]
    let entry: WaitQueue.Entry
    private let client: EtcdClient
    private let queue: [UInt8]

    /// - Parameter entry: Nil for a request that ranks behind all waiters.
    init(_ key: [UInt8], entry: WaitQueue.Entry? = nil, client: EtcdClient) {
        self.key = key
        self.entry = entry ?? WaitQueue.Entry()
        self.client = client
        queue = EtcdKeys.queues + WaitQueue.name(of: key) + [Self.separator]
    }

    var entryKey: [UInt8] { queue + entry.order.description.utf8 }
    var turnKey: [UInt8] { turnKey(client: client.id, order: entry.order) }

    private func turnKey(client: some Sequence<UInt8>, order: WaitQueue.Order) -> [UInt8] {
        EtcdClient.turns(of: client) + order.description.utf8 + [Self.separator] + key
    }

    /// Returns the turn key of another waiter for the same lock, given its entry.
    func turnKey(of entry: EtcdPair) -> [UInt8]? {
        waiter(entry).map { turnKey(client: entry.value.prefix(EtcdClient.idDigits), order: $0.order) }
    }

    func waiter(_ entry: EtcdPair) -> WaitQueue.Waiter? {
        WaitQueue.Order(String(decoding: entry.key.dropFirst(queue.count), as: UTF8.self)).map {
            WaitQueue.Waiter(
                order: $0, want: .whole, label: StoredValue.cut(entry.value.dropFirst(EtcdClient.idDigits + 1)))
        }
    }

    /// Returns the notification that the deletion of a turn key stands for.
    ///
    /// - Parameter rest: The turn key, without its client's prefix.
    static func notification(_ rest: ArraySlice<UInt8>) -> Push? {
        WaitQueue.Order(String(decoding: rest.prefix(orderDigits), as: UTF8.self)).map {
            .message(.turn($0), key: Array(rest.dropFirst(orderDigits + 1)))
        }
    }
}

// MARK: - Parts of transactions

extension EtcdPlace {
    var isFirst: JSON { EtcdRequest.isEmpty(queue, to: entryKey) }

    /// Reads the first of the waiters ahead, and their number.
    var readAhead: JSON { EtcdRequest.first(1, from: queue, to: entryKey) }

    func readWaiters(_ limit: Int) -> JSON { EtcdRequest.first(limit, from: queue, to: EtcdKeys.end(of: queue)) }

    /// Writes the two keys, unless they are attached to this lease already: every write adds to etcd's history.
    func join(lease: Int64) -> JSON {
        EtcdRequest.nested(
            EtcdRequest.transaction(
                if: [entryKey, turnKey].map { EtcdRequest.lease(of: $0, is: .equal, lease: lease) }, success: [],
                else: [
                    EtcdRequest.put(entryKey, value: client.id + " \(client.label)".utf8, lease: lease),
                    EtcdRequest.put(turnKey, value: [], lease: lease),
                ]))
    }

    var leave: [JSON] { entry.order == .last ? [] : [entryKey, turnKey].map { EtcdRequest.delete($0) } }

    /// Joins or leaves the queue, as the entry asks.
    func update(lease: Int64) -> [JSON] { entry.staysInQueue ? [join(lease: lease)] : leave }
}

/// What etcd's keys say about the client that has written them.
struct EtcdClient: Sendable {
    static let idDigits = 16

    /// The holder name to store with locks and queue entries.
    var label = ""
    /// A random ID in hexadecimal digits.
    let id = [UInt8](String(UInt64.random(in: 1 << 60 ... .max), radix: 16).utf8)

    /// The prefix of this client's turn keys.
    var turns: [UInt8] { Self.turns(of: id) }

    static func turns(of id: some Sequence<UInt8>) -> [UInt8] { EtcdKeys.turns + id + "/".utf8 }
}
