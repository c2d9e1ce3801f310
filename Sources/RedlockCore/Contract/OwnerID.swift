/// The value that identifies the owner of a key: 20 bytes, random and new for every attempt.
///
/// The last four bytes tell the adopters of a ticket apart, and are fixed for a lock with a minimum hold or an
/// ``Announcement``.
///
/// The length follows the Redis documentation ("Distributed locks with Redis", the section on the single instance). On
/// the wire the ID is 40 hexadecimal digits, so that a person can read it in redis-cli.
package struct OwnerID: Hashable, Sendable {
    private let high: UInt64
    private let middle: UInt64
    private var low: UInt32

    package init(using generator: inout any RandomNumberGenerator) {
        high = generator.next()
        middle = generator.next()
        low = UInt32(truncatingIfNeeded: generator.next())
    }

    /// Creates an owner ID from a number, for tests and placeholders.
    package init(number: UInt64) {
        high = 0
        middle = number
        low = 0
    }

    /// Parses 40 lower-case hexadecimal digits; returns nil for any other text.
    package init?(_ text: some Collection<UInt8>) {
        guard text.count == Self.digits else { return nil }
        var words: (UInt64, UInt64, UInt64) = (0, 0, 0)
        for byte in text {
            let digit: UInt64
            switch byte {
            case 0x30...0x39: digit = UInt64(byte - 0x30)
            case 0x61...0x66: digit = UInt64(byte - 0x61 + 10)
            default: return nil
            }
            words = (words.0 << 4 | words.1 >> 60, words.1 << 4 | words.2 >> 28, (words.2 << 4 | digit) & 0xffff_ffff)
        }
        high = words.0
        middle = words.1
        low = UInt32(words.2)
    }

    package static let digits = 40

    /// The placeholder owner of a key that contains no owner ID: a key held by readers, or reserved for a waiter.
    package static let anonymous = OwnerID(number: 0)
    /// The placeholder owner of a key that another program has set.
    package static let foreign = OwnerID(number: .max)

    /// Returns the ID for an adopter of this ticket's lease. It differs only in the last eight digits, so the ticket
    /// still identifies the key.
    func forAdopter(random: OwnerID) -> OwnerID {
        var adopter = self
        adopter.low ^= random.low | 1
        return adopter
    }

    /// The last eight digits of the ID of a lock with a minimum hold: "hold" in ASCII.
    private static let holdMark: UInt32 = 0x686f_6c64

    /// This ID, marked as that of a lock with a minimum hold; see ``HoldSurvey``.
    var withHoldMark: OwnerID {
        var marked = self
        marked.low = Self.holdMark
        return marked
    }

    package var hasHoldMark: Bool { low == Self.holdMark }

    /// The last eight digits of the ID of a request that will write an ``Announcement``: "lead" in ASCII.
    private static let announcerMark: UInt32 = 0x6c65_6164

    /// This ID, marked so that followers wait for the announcement; see ``LeaderRead``.
    var withAnnouncerMark: OwnerID {
        var marked = self
        marked.low = Self.announcerMark
        return marked
    }

    var hasAnnouncerMark: Bool { low == Self.announcerMark }

    /// Whether the two IDs are those of one ticket or of its adopters.
    package func isOfSameLease(as other: OwnerID) -> Bool { high == other.high && middle == other.middle }

    /// Appends the 40 lower-case hexadecimal digits.
    package func write(to buffer: inout [UInt8]) {
        forEachEightDigits { digits in
            for shift in stride(from: 56, through: 0, by: -8) {
                buffer.append(UInt8(truncatingIfNeeded: digits >> shift))
            }
        }
    }

    /// Calls `body` with the 40 lower-case hexadecimal digits, eight at a time. The first digit of each group is in the
    /// highest byte.
    package func forEachEightDigits(_ body: (UInt64) -> Void) {
        body(Self.digits(of: UInt32(truncatingIfNeeded: high >> 32)))
        body(Self.digits(of: UInt32(truncatingIfNeeded: high)))
        body(Self.digits(of: UInt32(truncatingIfNeeded: middle >> 32)))
        body(Self.digits(of: UInt32(truncatingIfNeeded: middle)))
        body(Self.digits(of: low))
    }

    /// Converts 32 bits to eight ASCII hexadecimal digits, all at once. Converting one digit at a time would cost 5 %
    /// of the time that it takes to acquire and release a lock.
    private static func digits(of word: UInt32) -> UInt64 {
        var nibbles = UInt64(word)
        nibbles = (nibbles | nibbles << 16) & 0x0000_ffff_0000_ffff
        nibbles = (nibbles | nibbles << 8) & 0x00ff_00ff_00ff_00ff
        nibbles = (nibbles | nibbles << 4) & 0x0f0f_0f0f_0f0f_0f0f
        // Find the digits that need a letter (10 to 15): their bytes become 1, and the other bytes 0. This works
        // because adding 6 to such a digit gives at least 16, which sets bit 4.
        let letters = ((nibbles + 0x0606_0606_0606_0606) >> 4) & 0x0101_0101_0101_0101
        return nibbles + 0x3030_3030_3030_3030 + letters * UInt64(0x61 - 0x3a)
    }
}

extension OwnerID: CustomStringConvertible {
    /// The ID as 40 hexadecimal digits.
    package var description: String {
        var bytes: [UInt8] = []
        write(to: &bytes)
        return String(decoding: bytes, as: UTF8.self)
    }
}
