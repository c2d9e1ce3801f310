import RedlockIO
import RedlockPlatform
import RedlockTestSupport
import Testing

@Suite("The platform", .throttled(.computation))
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

    @Test("probes an idle TCP connection after 15 s, and ends it after three probes that are 5 s apart")
    func keepAlive() throws {
        // The connect does not block, so the socket exists although no server listens.
        let addresses = try SocketAddress.resolve(host: "127.0.0.1", port: 1, numeric: true).get()
        let descriptor = try addresses[0].connectedSocket().get()
        defer { close(descriptor) }
        func option(_ name: Int32, level: Int32 = Int32(IPPROTO_TCP)) -> Int32 {
            var value: Int32 = 0
            var size = socklen_t(MemoryLayout<Int32>.size)
            _ = unsafe getsockopt(descriptor, level, name, &value, &size)
            return value
        }
        #expect(option(SO_KEEPALIVE, level: SOL_SOCKET) != 0)
        #expect([TCP_KEEPIDLE, TCP_KEEPINTVL, TCP_KEEPCNT].map { option($0) } == [15, 5, 3])
    }

    /// The files below a folder that contain Swift.
    private func sources(in folder: String) -> [String] {
        (Files.names(in: folder) ?? []).flatMap {
            $0.hasSuffix(".swift") ? ["\(folder)/\($0)"] : sources(in: "\(folder)/\($0)")
        }
    }

    @Test("is the only module of the library and the command that names a system, its C library or a call of Linux")
    func boundary() {
        let root = repositoryRoot + "/Sources"
        let names: Set<Substring> = [
            "CRedlockLinux", "Darwin", "Glibc", "Musl", "PORTABLE", "os", "CLOCK_BOOTTIME", "SOCK_CLOEXEC",
            "SOCK_NONBLOCK",
            "SOCK_STREAM", "accept4", "pipe2", "pthread_t", "sem_init", "sigtimedwait", "sigwaitinfo", "st_mtim",
        ]
        let modules = (Files.names(in: root) ?? []).filter { $0 != "RedlockPlatform" }
        let files = modules.flatMap { sources(in: "\(root)/\($0)") }
        #expect(files.count > 100)
        for file in files {
            let words = (Files.text(of: file) ?? "").utf8.split { $0 < 0x30 || (0x3a...0x40).contains($0) }
            #expect(names.intersection(words.lazy.map(Substring.init)).isEmpty, "\(file)")
        }
    }
}
