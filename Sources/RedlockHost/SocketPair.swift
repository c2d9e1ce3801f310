internal import RedlockPlatform

/// Creates two connected sockets for communication with a child process.
///
/// The sockets are close-on-exec, so that other child processes cannot inherit them and keep them open. Plain `pipe()`
/// cannot set that flag.
package func socketPair() throws(ChildProcess.SpawnError) -> (Int32, Int32) {
    guard let ends = makeSocketPair() else {
        throw ChildProcess.SpawnError(program: [UInt8]("a socket".utf8), number: errno)
    }
    return ends
}
