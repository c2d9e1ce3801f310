import RedlockHost
import RedlockPlatform

/// A child process whose standard input and output are connected to this process.
final class Coprocess: Sendable {
    let socket: LineSocket
    private let process: ChildProcess

    /// - Parameter environment: Additional variables, as `NAME=value`.
    init(_ words: [String], environment: [String] = []) throws {
        let (childEnd, ownEnd) = try socketPair()
        defer { close(childEnd) }
        socket = LineSocket(owning: ownEnd)
        var conditions = ChildProcess.Conditions()
        conditions.input = .descriptor(childEnd)
        conditions.output = .descriptor(childEnd)
        conditions.errors = .descriptor(STDERR_FILENO)
        conditions.environment = environment.map { [UInt8]($0.utf8) }
        process = try ChildProcess(words.map { [UInt8]($0.utf8) }, conditions: conditions)
    }

    /// Kills the process, which ends a wait for its next line.
    func interrupt() {
        process.signal(SIGKILL)
    }

    func end() {
        process.signal(SIGKILL)
        process.wait()
    }
}
