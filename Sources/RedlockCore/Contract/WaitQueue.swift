/// The requests of all processes that wait for a name, as one node knows them.
///
/// If waiters raced for a released lock, they would split the votes, and a distant one would starve. The rule: *each node keeps the
/// waiters in an order that they bring along, grants only to the head, and notifies it when the name is free.* A waiter renews its
/// entry with each attempt, so one that does not come is dropped. A queue can only refuse: losing it costs order, and never safety.
///
/// A request for several names waits in the queue of only one name that it cannot have, so it never blocks the others.
package enum WaitQueue {
    /// The place of a request among all waiters, which is the same on every node. The lower order goes first.
    package struct Order: Hashable, Comparable, Sendable, CustomStringConvertible {
        /// 52 bits of time in microseconds, and 12 random bits.
        private let bits: UInt64

        /// Behind every waiter. It is the order of a request without an entry.
        package static let last = Order(bits: .max)

        private init(bits: UInt64) { self.bits = bits }

        /// - Parameters:
        ///   - arrival: When the request was made, by the nodes' clocks: the time since 1970.
        ///   - random: Decides between requests of the same microsecond.
        package init(arrival: Nanoseconds, random: UInt64 = 0) {
            bits = UInt64(min(max(arrival.count / 1_000, 0), 1 << 52 - 2)) << 12 | random & 0xfff
        }

        /// Reads the ``description``; nil for anything else.
        package init?(_ digits: some StringProtocol) {
            guard digits.utf8.count == 16, let bits = UInt64(digits, radix: 16) else { return nil }
            self.bits = bits
        }

        package var arrival: Nanoseconds { .microseconds(Int64(bits >> 12)) }

        /// 16 hexadecimal digits, which sort like the orders.
        package var description: String {
            let digits = String(bits, radix: 16)
            return String(repeating: "0", count: 16 - digits.utf8.count) + digits
        }

        package static func < (one: Order, other: Order) -> Bool { one.bits < other.bits }
    }

    /// What a command says about its request.
    package struct Entry: Hashable, Sendable {
        package var order: Order
        /// For how long the node keeps the request in the queue, if it refuses it or deletes its key. With zero it leaves.
        package var milliseconds: Int32

        package init(order: Order = .last, milliseconds: Int32 = 0) {
            self.order = order
            self.milliseconds = milliseconds
        }

        /// Whether the request may have a place in the queue, and gives it up.
        var leavesQueue: Bool { order != .last && milliseconds == 0 }
    }

    /// A request in a queue, as a node reports it.
    package struct Waiter: Hashable, Sendable {
        package var order: Order
        package var want: Want
        package var label: String

        package init(order: Order, want: Want, label: String = "") {
            self.order = order
            self.want = want
            self.label = label
        }
    }
}
