package import RedlockCore

/// Releases or extensions that follow each other on a connection, and differ only in key and owner ID. A node gets them as one
/// script, which costs it a fraction of as many scripts.
package struct Run {
    /// Fewer commands are sent one by one, and more begin another run.
    package static let lengths = 3...64

    /// What the commands of a run have in common.
    package struct Form: Equatable {
        /// The TTL of extensions; nil for releases.
        fileprivate let milliseconds: Int64?

        /// Nil if the command is never part of a run. A command that is sent again is not, because its run may have failed.
        package init?(_ command: borrowing Command) {
            guard case .digest = command.scriptMode, case .exclusive = command.mode else { return nil }
            switch command.verb {
            case .extend(let time): milliseconds = time
            case .release(.nothing) where command.entry == nil: milliseconds = nil
            default: return nil
            }
        }
    }

    private var form: Form?
    private(set) var commands: [Command] = []

    func takes(_ form: Form) -> Bool {
        commands.isEmpty || form == self.form && commands.count < Self.lengths.upperBound
    }

    mutating func append(_ command: consuming Command, _ form: Form) {
        self.form = form
        commands.append(command)
    }

    mutating func removeAll() { commands.removeAll(keepingCapacity: true) }

    /// Appends the script for all commands. hiredis would take longer to format it than the node takes to run it.
    func write(to buffer: inout [UInt8]) {
        guard let form else { preconditionFailure("a run has commands") }
        let isRelease = form.milliseconds == nil
        let script = (isRelease ? Script.releaseRun : Script.extendRun).source
        let argument = form.milliseconds.map { String($0) } ?? ""
        let keys = commands.map(\.key) + (isRelease ? commands.map { Command.SideKey.queue.beside($0.key) } : [])
        buffer += "*\(5 + keys.count)\r\n".utf8
        for word in ["EVAL", script, String(keys.count)].words + keys { buffer.append(word: word) }
        unsafe buffer.appendWord(length: commands.count * OwnerID.digits) { bytes in
            for index in commands.indices { unsafe bytes.store(commands[index].ownerID, at: index * OwnerID.digits) }
        }
        buffer.append(word: [UInt8](argument.utf8))
    }

}

extension [UInt8] {
    fileprivate mutating func append(word: [UInt8]) {
        unsafe appendWord(length: word.count) { unsafe $0.copy(word, to: 0) }
    }

    /// Appends a word whose bytes `fill` writes. The size changes once, because each append checks the buffer anew.
    @inline(__always)
    fileprivate mutating func appendWord(length: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void) {
        let (start, digits) = (count, length.decimalDigits)
        self += repeatElement(0, count: 1 + digits + 2 + length + 2)
        unsafe withUnsafeMutableBytes { bytes in
            unsafe bytes[start] = UInt8(ascii: "$")
            let first = unsafe bytes.storeLine(length, digits: digits, at: start + 1)
            unsafe fill(UnsafeMutableRawBufferPointer(rebasing: bytes[first..<first + length]))
            unsafe bytes.storeLineEnd(at: first + length)
        }
    }
}
