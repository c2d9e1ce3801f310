import RedlockCore

/// A formatted command, used as a template for others that differ only in key and owner ID.
///
/// Formatting a command with hiredis takes thousands of instructions. A template copies the bytes before and after the
/// key, inserts the key and its length, and overwrites the owner ID, whose length is constant.
///
/// It is a class because using a struct with arrays from within an array would retain each of them.
final class CommandLayout {
    /// The bytes up to and including the `$` before the length of the key.
    private let head: [UInt8]
    /// The bytes after the key.
    private let tail: [UInt8]
    /// Offset of the owner ID in ``tail``, in bytes.
    private let tokenPlace: Int

    /// The properties that commands with the same layout share.
    struct Form: Equatable {
        private let isExtension: Bool
        private let milliseconds: Int64

        /// Nil unless the command is frequent, and contains key and owner ID exactly once.
        init?(_ command: Command) {
            guard case .digest = command.scriptMode, case .exclusive = command.mode else { return nil }
            switch command.verb {
            case .acquire(let time, .plain): (isExtension, milliseconds) = (false, time)
            case .extend(let time): (isExtension, milliseconds) = (true, time)
            default: return nil
            }
        }
    }

    /// - Parameters:
    ///   - lengths: Lengths of the command's arguments, in bytes.
    ///   - keyWord: Index of the key among them.
    ///   - tokenWord: Index of the later argument that begins with the owner ID.
    init(_ formatted: WireCommand, lengths: [Int], keyWord: Int, tokenWord: Int) {
        let bytes = formatted.bytes
        // The command begins with a line that has the number of arguments. Each argument has a line with its length
        // before it, and ends with CR LF.
        func afterLine(at place: Int) -> Int { bytes[place...].firstIndex(of: 0x0a)! + 1 }
        func line(of word: Int) -> Int { lengths[..<word].reduce(afterLine(at: 0)) { afterLine(at: $0) + $1 + 2 } }
        let keyLine = line(of: keyWord)
        let keyEnd = afterLine(at: keyLine) + lengths[keyWord]
        head = [UInt8](bytes[...keyLine])
        tail = [UInt8](bytes[keyEnd...])
        tokenPlace = afterLine(at: line(of: tokenWord)) - keyEnd
    }

    /// Replaces the contents of the buffer with a command of this form.
    func write(_ command: Command, to buffer: inout [UInt8]) {
        let digits = command.key.count.decimalDigits
        let keyPlace = head.count + digits + 2
        let tailPlace = keyPlace + command.key.count
        // One change of the size, because each append checks the buffer anew.
        let missing = tailPlace + tail.count - buffer.count
        if missing > 0 { buffer += repeatElement(0, count: missing) } else { buffer.removeLast(-missing) }
        unsafe buffer.withUnsafeMutableBytes { bytes in
            unsafe bytes.copy(head, to: 0)
            _ = unsafe bytes.storeLine(command.key.count, digits: digits, at: head.count)
            unsafe bytes.copy(command.key, to: keyPlace)
            unsafe bytes.copy(tail, to: tailPlace)
            unsafe bytes.store(command.ownerID, at: tailPlace + tokenPlace)
        }
    }
}

extension Int {
    /// For a number that is not negative.
    var decimalDigits: Int {
        var (rest, digits) = (self, 1)
        while rest >= 10 { (rest, digits) = (rest / 10, digits + 1) }
        return digits
    }
}

extension UnsafeMutableRawBufferPointer {
    func copy(_ source: [UInt8], to place: Int) {
        unsafe source.withUnsafeBytes { unsafe Self(rebasing: self[place...]).copyMemory(from: $0) }
    }

    func store(_ ownerID: OwnerID, at place: Int) {
        var place = place
        ownerID.forEachEightDigits { digits in
            unsafe storeBytes(of: digits.bigEndian, toByteOffset: place, as: UInt64.self)
            place += 8
        }
    }

    /// Stores a number and the end of its line. Returns the place after them.
    func storeLine(_ number: Int, digits: Int, at place: Int) -> Int {
        var rest = number
        for place in (place..<place + digits).reversed() {
            unsafe self[place] = 0x30 + UInt8(rest % 10)
            rest /= 10
        }
        unsafe storeLineEnd(at: place + digits)
        return place + digits + 2
    }

    func storeLineEnd(at place: Int) {
        unsafe self[place] = 0x0d
        unsafe self[place + 1] = 0x0a
    }
}

extension [UInt8] {
    /// Appends bytes without retaining the other array.
    mutating func append(copying other: [UInt8]) {
        unsafe other.withUnsafeBufferPointer { unsafe append(contentsOf: $0) }
    }
}
