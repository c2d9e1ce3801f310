internal import RedlockPlatform

extension ChildProcess {
    /// The exit status and the output of a program that has finished.
    package struct Outcome: Sendable {
        package let status: Status
        /// The program's standard output and standard error, interleaved in the order of writing.
        package let text: String

        package var lines: [String] { text.split(separator: "\n").map { String($0) } }
    }

    /// Runs a program in a new Unix session, with empty standard input. Blocks until the program has exited and its
    /// output is closed. A background process that keeps the output open therefore delays the return.
    package static func run(_ words: [String]) throws(SpawnError) -> Outcome {
        let (childEnd, ownEnd) = try socketPair()
        defer { close(ownEnd) }
        let child: ChildProcess
        do {
            // Close this process's copy of the child's end, or the read loop below would never see end-of-file.
            defer { close(childEnd) }
            child = try ChildProcess(words, output: childEnd, errors: childEnd)
        }
        var output: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: 4_096)
        while true {
            let count = unsafe recv(ownEnd, &buffer, buffer.count, 0)
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { break }
            output += buffer[..<count]
        }
        return Outcome(status: child.wait(), text: String(decoding: output, as: UTF8.self))
    }
}
