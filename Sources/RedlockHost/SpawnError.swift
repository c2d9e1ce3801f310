internal import RedlockPlatform

extension ChildProcess {
    /// The reason why a program was not started.
    package struct SpawnError: Error, CustomStringConvertible {
        /// One line.
        package let description: String
        /// The `errno`.
        package let number: Int32

        /// Whether the system has no descriptor, process or memory left. That is no fault of the program.
        package var isOutOfResources: Bool { [EMFILE, ENFILE, EAGAIN, ENOMEM].contains(number) }

        package init(program: [UInt8], number: Int32) {
            self.number = number
            // The value of a misplaced `NAME=value` may be a password.
            let shown = program.firstIndex(of: UInt8(ascii: "=")).map { Array(program[...$0]) + "…".utf8 } ?? program
            let name = shown.isEmpty ? "''" : String(decoding: shown, as: UTF8.self).printable
            description =
                switch number {
                // The system reports a missing interpreter like a missing program.
                case ENOENT: "\(name) was not found; if it exists, check its interpreter (the #! line)"
                case EACCES: "\(name) cannot be executed: permission denied"
                default: "\(name) cannot be started: \(describeError(number))"
                }
        }
    }
}
