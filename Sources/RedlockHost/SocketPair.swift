internal import RedlockPlatform

/// Creates two connected sockets, for the communication with a child.
///
/// They are sockets and not a pipe, because a socket can be created with close-on-exec. So only the child that is
/// given an end keeps it open.
package func socketPair() throws(ChildProcess.SpawnError) -> (Int32, Int32) {
    guard let ends = makeSocketPair() else {
        throw ChildProcess.SpawnError(program: [UInt8]("a socket".utf8), number: errno)
    }
    return ends
}
