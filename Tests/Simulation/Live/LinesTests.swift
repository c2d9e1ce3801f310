import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockLive

@Suite(.throttled(.computation))
struct LinesTests {
    @Test("A line that exceeds the limit is split without losing a byte")
    func longLine() throws {
        let folder = try TemporaryFolder()
        try folder.write("ab\n123456789", to: "text")
        let file = withExtendedLifetime(folder) { unsafe open(folder.path + "/text", O_RDONLY | O_CLOEXEC) }
        defer { close(file) }

        var lines: [String] = []
        forEachLine(of: file, atMost: 4) { lines.append($0) }
        // The last byte is the beginning of a line that never ends.
        #expect(lines == ["ab", "1234", "5678"])
    }
}
