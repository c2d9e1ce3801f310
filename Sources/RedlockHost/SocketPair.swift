internal import RedlockPlatform

/// Creates two connected sockets for communication with a child process.
///
/// Uses sockets instead of a pipe, because a socket can be created with close-on-exec. That flag prevents other child
/// processes from inheriting the sockets and keeping them open.
package func socketPair() throws(ChildProcess.SpawnError) -> (Int32, Int32) {
    guard let ends = makeSocketPair() else {
        throw ChildProcess.SpawnError(program: [UInt8]("a socket".utf8), number: errno)
    }
    return ends
}
