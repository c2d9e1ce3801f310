import RedlockCore

/// A formatted command, used as a template for others that differ only in key and token.
///
/// Formatting a command with hiredis takes thousands of instructions. A template copies the bytes before and after the
/// key, inserts the key and its length, and overwrites the token, whose length is constant.
///
/// It is a class because using a struct with arrays from within an array would retain each of them.
final class CommandLayout {
    /// The bytes up to and including the `$` before the length of the key.
    private let head: [UInt8]
    /// The bytes after the key.
    private let tail: [UInt8]
    /// Offset of the token in ``tail``, in bytes.
    private let tokenPlace: Int

    /// The properties that commands with the same layout share.
    struct Form: Equatable {
        private enum Shape {
            case set, extend, release, releaseToLine
        }

        private let shape: Shape
        private let milliseconds: Int64
        private let notice: Command.Notice

        /// Nil unless the command is frequent, and contains key and token exactly once.
        init?(_ command: Command) {
            guard case .digest = command.spelling, case .exclusive = command.mode else { return nil }
            switch command.operation {
            case .verb(.take(let time, .plain)): (shape, milliseconds) = (.set, time)
            case .verb(.extend(let time)): (shape, milliseconds) = (.extend, time)
            case .verb(.release(.nothing)) where command.isBareRelease: (shape, milliseconds) = (.releaseToLine, 0)
            case .verb(.release(.nothing)) where command.line == nil: (shape, milliseconds) = (.release, 0)
            case .verb, .announce, .ask: return nil
            }
            notice = command.notice
        }
    }

    /// - Parameters:
    ///   - lengths: Lengths of the command's arguments, in bytes.
    ///   - keyWord: Index of the key among them. The token follows it.
    init(of command: Command, as formatted: WireCommand, lengths: [Int], keyWord: Int) {
        let bytes = formatted.bytes
        // The command begins with a line that has the number of arguments. Each argument has a line with its length
        // before it, and ends with CR LF.
        func afterLine(at place: Int) -> Int { bytes[place...].firstIndex(of: 0x0a)! + 1 }
        var keyLine = afterLine(at: 0)
        for length in lengths[..<keyWord] { keyLine = afterLine(at: keyLine) + length + 2 }
        let keyEnd = afterLine(at: keyLine) + lengths[keyWord]
        head = [UInt8](bytes[...keyLine])
        tail = [UInt8](bytes[keyEnd...])
        tokenPlace = afterLine(at: keyEnd + 2) - keyEnd
    }

    /// Replaces the contents of the buffer with a command of this form.
    func write(_ command: Command, to buffer: inout [UInt8]) {
        buffer.removeAll(keepingCapacity: true)
        buffer.append(copying: head)
        Self.append(decimal: command.key.count, to: &buffer)
        buffer.append(0x0d)
        buffer.append(0x0a)
        buffer.append(copying: command.key)
        var place = buffer.count + tokenPlace
        buffer.append(copying: tail)
        unsafe buffer.withUnsafeMutableBytes { bytes in
            command.token.forEachEightDigits { digits in
                unsafe bytes.storeBytes(of: digits.bigEndian, toByteOffset: place, as: UInt64.self)
                place += 8
            }
        }
    }

    private static func append(decimal number: Int, to buffer: inout [UInt8]) {
        if number >= 10 { append(decimal: number / 10, to: &buffer) }
        buffer.append(0x30 + UInt8(number % 10))
    }
}

extension [UInt8] {
    /// Appends bytes without retaining the other array.
    mutating func append(copying other: [UInt8]) {
        unsafe other.withUnsafeBufferPointer { unsafe append(contentsOf: $0) }
    }
}
