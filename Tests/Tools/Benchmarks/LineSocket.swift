import Dispatch
import RedlockPlatform

/// A blocking socket from which a task can read lines without blocking a thread of the pool.
final class LineSocket: Sendable {
    private let descriptor: Int32
    private let queue = DispatchQueue(label: "redlock-bench.socket")

    init(owning descriptor: Int32) {
        self.descriptor = descriptor
    }

    /// Connects to a server on this machine.
    convenience init(port: UInt16) throws(BenchError) {
        self.init(owning: makeSocket(AF_INET, kind: .stream))
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = port.bigEndian
        address.sin_addr.s_addr = INADDR_LOOPBACK.bigEndian
        let status = unsafe withUnsafeBytes(of: address) {
            unsafe connect(descriptor, $0.baseAddress?.assumingMemoryBound(to: sockaddr.self), socklen_t($0.count))
        }
        guard status == 0 else { throw BenchError("cannot connect to port \(port): \(describeError(errno))") }
    }

    deinit { close(descriptor) }

    func write(_ text: String) throws(BenchError) {
        let count = unsafe [UInt8](text.utf8).withUnsafeBytes {
            unsafe send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL))
        }
        guard count == text.utf8.count else { throw BenchError("a child process or a server has ended early") }
    }

    /// The next line; nil at the end.
    func line() async -> String? {
        await withCheckedContinuation { continuation in
            queue.async {
                var bytes: [UInt8] = []
                var byte: UInt8 = 0
                while unsafe recv(self.descriptor, &byte, 1, 0) == 1, byte != 0x0a { bytes.append(byte) }
                let isAtEnd = bytes.isEmpty && byte != 0x0a
                continuation.resume(returning: isAtEnd ? nil : String(decoding: bytes, as: UTF8.self))
            }
        }
    }
}
