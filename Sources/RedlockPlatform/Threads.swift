/// A thread could not be created, usually because the user or the container has reached its process limit.
package struct ThreadError: Error, Hashable, CustomStringConvertible {
    /// The `errno` value.
    package let number: Int32

    package var description: String { "cannot create a thread: \(describeError(number))" }
}

/// Runs `body` on a new thread. The thread blocks all signals, because the host application handles signals on its own
/// threads.
///
/// Does not use a Dispatch queue: if a thread cannot be created, Dispatch retries forever on the calling thread.
///
/// - Parameter name: The thread's name for debuggers and `ps`, at most 15 bytes.
package func startThread(_ name: String = "redlock", _ body: @escaping @Sendable () -> Void) throws(ThreadError) {
    final class Body: Sendable {
        let run: @Sendable () -> Void
        init(_ run: @escaping @Sendable () -> Void) { self.run = run }
    }
    var all = sigset_t()
    var before = sigset_t()
    unsafe sigfillset(&all)
    unsafe pthread_sigmask(SIG_SETMASK, &all, &before)
    defer { unsafe pthread_sigmask(SIG_SETMASK, &before, nil) }
    let context = unsafe Unmanaged.passRetained(
        Body {
            nameThisThread(name)
            body()
        })
    #if canImport(Glibc)
    var thread = pthread_t()
    #else
    var thread: pthread_t! = nil
    #endif
    let status = unsafe pthread_create(
        &thread, nil,
        { context in
            // `context` is an optional on some systems but not on others. Convert it, so that `context!` compiles
            // everywhere.
            let context: UnsafeMutableRawPointer? = unsafe context
            unsafe Unmanaged<Body>.fromOpaque(context!).takeRetainedValue().run()
            return nil
        }, context.toOpaque())
    guard status == 0 else {
        unsafe context.release()
        throw ThreadError(number: status)
    }
    #if canImport(Glibc)
    pthread_detach(thread)
    #else
    unsafe pthread_detach(thread)
    #endif
}

private func nameThisThread(_ name: String) {
    #if canImport(Glibc)
    // Look up `pthread_setname_np` at run time, because Swift's Glibc module does not declare it.
    typealias SetName = @convention(c) (pthread_t, UnsafePointer<CChar>) -> Int32
    if let symbol = unsafe dlsym(nil, "pthread_setname_np") {
        _ = unsafe unsafeBitCast(symbol, to: SetName.self)(pthread_self(), name)
    }
    #else
    unsafe pthread_setname_np(name)
    #endif
}
