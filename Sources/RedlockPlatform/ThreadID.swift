/// Identifies a running thread. `pthread_t` is a number on some systems and a pointer on others.
public struct ThreadID: Equatable, @unchecked Sendable {
    @usableFromInline let thread: pthread_t

    /// The ID of the calling thread.
    @inlinable
    public static var current: ThreadID { ThreadID(pthread_self()) }

    @inlinable
    init(_ thread: pthread_t) { self.thread = thread }

    /// Whether both are the same thread.
    @inlinable
    public static func == (left: ThreadID, right: ThreadID) -> Bool { left.thread == right.thread }

    package func signal(_ number: Int32) { pthread_kill(thread, number) }
}
