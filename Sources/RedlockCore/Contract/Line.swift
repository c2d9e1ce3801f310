// The line of a resource: the requests of all processes that wait for it, as one node knows them.
//
// A node refuses a request while another one is ahead of it, and calls the first one when its turn comes. That is a courtesy, and
// never a vote: a line can only refuse. So a line that is wrong or lost costs fairness, and cannot make two holders.

/// The position of a request among all that wait for a resource. The lower rank goes first.
///
/// The request brings it along, so all nodes have the same order, and a node that lost its line gets it back.
package struct Rank: Hashable, Comparable, Sendable {
    /// From the highest bit on: 8 bits that fall with the priority, 48 bits of time in steps of 16 µs, and 8 random bits.
    private let bits: UInt64

    /// Behind every request that waits. It is the rank of a request that has none yet.
    package static let last = Rank(bits: .max)

    private init(bits: UInt64) { self.bits = bits }

    /// - Parameters:
    ///   - priority: A request goes before all requests with a lower one.
    ///   - arrival: When the request was made, by the nodes' clocks: the time since 1970.
    ///   - random: Decides between requests of the same moment.
    package init(priority: UInt8 = 0, arrival: Nanoseconds, random: UInt64 = 0) {
        let steps = UInt64(min(max(arrival.count / 16_000, 0), 1 << 48 - 2))
        bits = UInt64(~priority) << 56 | steps << 8 | random & 0xff
    }

    /// Reads 16 hexadecimal digits; nil for anything else.
    package init?(_ digits: some StringProtocol) {
        guard digits.utf8.count == 16, let bits = UInt64(digits, radix: 16) else { return nil }
        self.bits = bits
    }

    package var priority: UInt8 { ~UInt8(bits >> 56) }
    package var arrival: Nanoseconds { .microseconds(Int64(bits >> 8 & (1 << 48 - 1)) * 16) }

    package static func < (one: Rank, other: Rank) -> Bool { one.bits < other.bits }
}

extension Rank: CustomStringConvertible {
    /// The 16 digits. They sort like the ranks.
    package var description: String {
        let digits = String(bits, radix: 16)
        return String(repeating: "0", count: 16 - digits.utf8.count) + digits
    }
}

/// What a take or a release does in the line.
package struct LinePlace: Hashable, Sendable {
    package var rank: Rank
    /// For how long the request stands in the line, in milliseconds, if a take is refused or a release deletes the key. With zero
    /// it leaves the line.
    package var stay: Int32
    /// How long the request needs to follow a call, in milliseconds. After that it is passed over.
    package var grace: Int32
    package var admission: Admission?
    /// Whether the request may lack the arbiter. Then every node calls it aloud, and keeps its turn.
    package var isCutOff: Bool

    /// Why a request may pass those that are ahead.
    package enum Admission: String, Hashable, Sendable {
        /// The arbiter has granted this attempt. It passes all but requests that are cut off.
        case arbiter
        /// It has waited long enough behind a reservation, and passes all.
        case patience
    }

    package init(
        rank: Rank = .last, stay: Int32 = 0, grace: Int32 = 0, admission: Admission? = nil, isCutOff: Bool = false
    ) {
        self.rank = rank
        self.stay = stay
        self.grace = grace
        self.admission = admission
        self.isCutOff = isCutOff
    }
}

/// A request in a line, as a node reports it.
package struct LineEntry: Hashable, Sendable {
    package var rank: Rank
    package var want: Want
    package var label: String

    package init(rank: Rank, want: Want, label: String = "") {
        self.rank = rank
        self.want = want
        self.label = label
    }
}
