/// The queue of requests that wait for one resource. Each node stores such a queue, for the requests of all processes.
///
/// If waiters raced for a released lock, they would split the votes, and a waiter with high latency would starve. The
/// rule: *each request has a sort key (``Order``). A node grants only to the first waiter (the head), and notifies that
/// waiter when the resource is free.*
///
/// A waiter renews its entry with each attempt, or as a ``Standby``. If it stops doing so, the entry expires. A queue
/// can only cause refusals, so losing a queue affects fairness, but never safety.
///
/// A request for several resources joins the queue of just one unavailable resource. So the request does not block the
/// other resources while it waits.
package enum WaitQueue {
    /// The sort key of a request in the wait queues, which is the same on every node. A lower order is served first.
    package struct Order: Hashable, Comparable, Sendable, CustomStringConvertible {
        /// 52 bits of time in microseconds, and 12 random bits.
        private let bits: UInt64

        /// The sort key that comes after every waiter. A request without a queue entry uses this key.
        package static let last = Order(bits: .max)

        private init(bits: UInt64) { self.bits = bits }

        /// Creates a sort key that orders requests by their arrival time.
        ///
        /// - Parameters:
        ///   - arrival: The time at which the request was made, as the time since 1970 on the nodes' clocks.
        ///   - random: A tie-breaker for requests that were made in the same microsecond.
        package init(arrival: Nanoseconds, random: UInt64 = 0) {
            bits = UInt64(min(max(arrival.count / 1_000, 0), 1 << 52 - 2)) << 12 | random & 0xfff
        }

        /// Parses a ``description``; returns nil for any other text.
        package init?(_ digits: some StringProtocol) {
            guard digits.utf8.count == 16, let bits = UInt64(digits, radix: 16) else { return nil }
            self.bits = bits
        }

        package var arrival: Nanoseconds { .microseconds(Int64(bits >> 12)) }

        /// The sort key as 16 hexadecimal digits. These strings sort in the same way as the keys.
        package var description: String {
            let digits = String(bits, radix: 16)
            return String(repeating: "0", count: 16 - digits.utf8.count) + digits
        }

        package static func < (one: Order, other: Order) -> Bool { one.bits < other.bits }
    }

    /// A request's wait queue entry, as sent with an acquire or a release.
    package struct Entry: Hashable, Sendable {
        package var order: Order
        /// The TTL of the wait queue entry; zero removes the entry. A node updates the entry when it refuses the
        /// request's acquire, or releases the request's lock key.
        package var milliseconds: Int32

        package init(order: Order = .last, milliseconds: Int32 = 0) {
            self.order = order
            self.milliseconds = milliseconds
        }

        /// Whether sending this entry makes the node keep the request in the wait queue.
        package var staysInQueue: Bool { milliseconds > 0 }
        /// Whether sending this entry makes the node remove the request from the wait queue, if the request is there.
        package var leavesQueue: Bool { order != .last && milliseconds == 0 }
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
