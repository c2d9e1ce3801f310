import RedlockHost
import RedlockTestSupport
import Testing

@Suite("A child process", .throttled(.servers))
struct ChildProcessTests {
    /// Starts a shell that exits with the number of its descriptors for /dev/null, apart from the standard streams.
    private func extraNullDescriptors(input: ChildProcess.Stream) async throws -> ChildProcess.Status {
        let script = #"exit "$(ls -l /proc/$$/fd | grep -cE ' ([3-9]|[0-9]{2,}) -> /dev/null$')""#
        var conditions = ChildProcess.Conditions()
        conditions.input = input
        conditions.output = .inherited
        conditions.errors = .inherited
        let child = try ChildProcess(["sh", "-c", script].map { [UInt8]($0.utf8) }, conditions: conditions)
        return await onOwnThread { child.wait() }
    }

    @Test("gets no additional descriptor with a null stream")
    func nullStream() async throws {
        // The test process may itself have inherited such descriptors, and passes them on to both children.
        let expected = try await extraNullDescriptors(input: .inherited)
        #expect(try await extraNullDescriptors(input: .null) == expected)
    }
}
