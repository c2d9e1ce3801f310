internal import RedlockPlatform
internal import RedlockText

extension ChildProcess {
    /// The reason why a program could not be started.
    package struct SpawnError: Error, CustomStringConvertible {
        /// A one-line error message.
        package let description: String
        /// The `errno` value.
        package let number: Int32

        /// Whether the system ran out of descriptors, processes or memory, so that the program itself is not at fault.
        package var isOutOfResources: Bool { [EMFILE, ENFILE, EAGAIN, ENOMEM].contains(number) }

        package init(program: [UInt8], number: Int32) {
            self.number = number
            // Hide everything after `=`: the program name may be a misplaced `NAME=value` that contains a password.
            let shown = program.firstIndex(of: UInt8(ascii: "=")).map { Array(program[...$0]) + "…".utf8 } ?? program
            let name = shown.isEmpty ? "''" : String(decoding: shown, as: UTF8.self).printable
            description =
                switch number {
                // ENOENT can also mean that a script's interpreter is missing.
                case ENOENT: "\(name) was not found; if it exists, check its interpreter (the #! line)"
                case EACCES: "\(name) cannot be executed: permission denied"
                default: "\(name) cannot be started: \(describeError(number))"
                }
        }
    }
}
