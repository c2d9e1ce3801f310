package import RedlockCore

/// Releases or extensions that follow each other on a connection, and differ only in key and token. A node gets them as one
/// script, which costs it a fraction of as many scripts.
package struct Run {
    /// Fewer commands are sent one by one, and more begin another run.
    package static let lengths = 3...64

    /// What the commands of a run have in common.
    package struct Form: Equatable {
        /// The ttl of extensions; nil for releases.
        fileprivate let milliseconds: Int64?
        fileprivate let notice: Command.Notice
        fileprivate let looksForLine: Bool

        /// Nil if the command is never part of a run. A command that is sent again is not, because its run may have failed.
        package init?(_ command: Command) {
            guard case .digest = command.spelling, case .exclusive = command.mode else { return nil }
            switch command.operation {
            case .verb(.extend(let time)):
                (milliseconds, notice, looksForLine) = (time, .nothing, false)
            case .verb(.release(.nothing)) where command.line == nil || command.isBareRelease:
                (milliseconds, notice, looksForLine) = (nil, command.notice, command.line != nil)
            case .verb, .announce, .ask:
                return nil
            }
        }
    }

    private var form: Form?
    private(set) var commands: [Command] = []

    func takes(_ form: Form) -> Bool {
        commands.isEmpty || form == self.form && commands.count < Self.lengths.upperBound
    }

    mutating func append(_ command: Command, _ form: Form) {
        self.form = form
        commands.append(command)
    }

    mutating func removeAll() { commands.removeAll(keepingCapacity: true) }

    /// Appends the script for all commands. hiredis would take longer to format it than the node takes to run it.
    func write(to buffer: inout [UInt8]) {
        guard let form else { preconditionFailure("a run has commands") }
        let release = form.looksForLine ? Script.releaseRunWithoutLines : Script.releaseRun
        let script = form.milliseconds == nil ? release : Script.extendRun
        let argument = form.milliseconds.map { String($0) } ?? form.notice.argument ?? ""
        buffer.appendLine("*", 5 + commands.count)
        for word in ["EVAL", script, String(commands.count)] { buffer.append(word: [UInt8](word.utf8)) }
        for index in commands.indices { buffer.append(word: commands[index].key) }
        buffer.appendLine("$", commands.count * Token.digits)
        for index in commands.indices {
            commands[index].token.forEachEightDigits { digits in
                unsafe withUnsafeBytes(of: digits.bigEndian) { unsafe buffer.append(contentsOf: $0) }
            }
        }
        buffer.endLine()
        buffer.append(word: [UInt8](argument.utf8))
    }

    /// The replies to each of so many commands; nil for one that was not done. Nil if the whole script has failed.
    static func replies(in reply: Reply, count: Int) -> [Reply?]? {
        guard case .text(let text) = reply, text.utf8.count == count else { return nil }
        return text.utf8.map { $0 == Script.notDone ? nil : .integer(Int64($0) - Script.zero) }
    }
}

extension [UInt8] {
    fileprivate mutating func append(word: [UInt8]) {
        appendLine("$", word.count)
        append(copying: word)
        endLine()
    }

    fileprivate mutating func appendLine(_ mark: Unicode.Scalar, _ number: Int) {
        append(UInt8(ascii: mark))
        var power = 1
        while power * 10 <= number { power *= 10 }
        while power > 0 {
            append(0x30 + UInt8(number / power % 10))
            power /= 10
        }
        endLine()
    }

    fileprivate mutating func endLine() {
        append(0x0d)
        append(0x0a)
    }
}
