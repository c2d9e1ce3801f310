import RedlockHost
import RedlockPlatform
import Testing

@Suite("The platform")
struct PlatformTests {
    @Test("closes a new socket on exec, and lets it block only if that was asked for", arguments: [false, true])
    func socketFlags(blocks: Bool) throws {
        let pair = try #require(makeSocketPair(blocks: blocks))
        for descriptor in [pair.0, pair.1, makeSocket(AF_INET, kind: .stream, blocks: blocks)] {
            #expect(fcntl(descriptor, F_GETFD) == FD_CLOEXEC)
            #expect((fcntl(descriptor, F_GETFL) & O_NONBLOCK == 0) == blocks)
            close(descriptor)
        }
    }

    /// The files below a folder that contain Swift.
    private func sources(in folder: String) -> [String] {
        (Folder.names(in: folder) ?? []).flatMap {
            $0.hasSuffix(".swift") ? ["\(folder)/\($0)"] : sources(in: "\(folder)/\($0)")
        }
    }

    @Test("is the only module of the library and the command that names a system, its C library or a call of Linux")
    func boundary() {
        let root = "/" + #filePath.split(separator: "/").dropLast(4).joined(separator: "/") + "/Sources"
        let names: Set<Substring> = [
            "CRedlockLinux", "Darwin", "Glibc", "Musl", "PORTABLE", "os", "CLOCK_BOOTTIME", "SOCK_CLOEXEC",
            "SOCK_NONBLOCK",
            "SOCK_STREAM", "accept4", "pipe2", "pthread_t", "sem_init", "sigtimedwait", "sigwaitinfo", "st_mtim",
        ]
        let modules = (Folder.names(in: root) ?? []).filter { $0 != "RedlockPlatform" }
        let files = modules.flatMap { sources(in: "\(root)/\($0)") }
        #expect(files.count > 100)
        for file in files {
            let words = (Folder.text(of: file) ?? "").utf8.split { $0 < 0x30 || (0x3a...0x40).contains($0) }
            #expect(names.intersection(words.lazy.map(Substring.init)).isEmpty, "\(file)")
        }
    }
}
