internal import RedlockPlatform

/// Reads a file descriptor until end of file, and calls `body` with each line. Blocks the calling thread. A line of
/// more than `limit` bytes may be passed in parts.
func forEachLine(of descriptor: Int32, atMost limit: Int = .max, _ body: (String) -> Void) {
    let newline = UInt8(ascii: "\n")
    var unread: [UInt8] = []
    var buffer = [UInt8](repeating: 0, count: 65_536)
    while true {
        let count = unsafe read(descriptor, &buffer, buffer.count)
        if count < 0, errno == EINTR { continue }
        guard count > 0 else { return }
        unread += buffer[..<count]
        while let end = unread.firstIndex(of: newline) ?? (unread.count > limit ? limit : nil) {
            body(String(decoding: unread[..<end], as: UTF8.self))
            unread.removeFirst(unread[end] == newline ? end + 1 : end)
        }
    }
}
