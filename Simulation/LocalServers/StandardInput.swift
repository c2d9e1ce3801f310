internal import RedlockPlatform

/// Reads standard input directly from its file descriptor.
///
/// This type avoids `readLine`, which holds the lock of C's `stdin` while it waits. In glibc 2.41, `exit` waits for
/// that lock, so a program with a thread in `readLine` never exits.
package enum StandardInput {
    /// Returns the next line without its newline; nil at the end of the input. Blocks the calling thread.
    ///
    /// The function reads nothing beyond the newline, so it needs no buffer that threads would have to share.
    package static func line() -> String? {
        var bytes: [UInt8] = []
        while let byte = nextByte() {
            guard byte != 0x0a else { return String(decoding: bytes, as: UTF8.self) }
            bytes.append(byte)
        }
        return bytes.isEmpty ? nil : String(decoding: bytes, as: UTF8.self)
    }

    private static func nextByte() -> UInt8? {
        var byte: UInt8 = 0
        while true {
            let count = unsafe read(STDIN_FILENO, &byte, 1)
            if count == 1 { return byte }
            guard count < 0, errno == EINTR else { return nil }
        }
    }
}
