#if canImport(Glibc) && !PORTABLE
/// Counts posts, for a thread that may block until there is one. Its owner must destroy it.
///
/// A condition variable costs a system call more: a thread that wakes from one marks the mutex as contended, and then
/// makes a futex call that wakes nobody.
@safe
public struct ThreadSemaphore {
    @usableFromInline let semaphore = UnsafeMutablePointer<sem_t>.allocate(capacity: 1)

    package init() {
        unsafe semaphore.initialize(to: sem_t())
        let status = unsafe sem_init(semaphore, 0, 0)
        precondition(status == 0, "a semaphore cannot be made")
    }

    package func destroy() {
        unsafe sem_destroy(semaphore)
        unsafe semaphore.deallocate()
    }

    /// Adds a post.
    @inlinable
    public func post() { unsafe sem_post(semaphore) }

    /// Waits for a post and takes it. A signal may end the wait early.
    @inlinable
    public func wait() { unsafe sem_wait(semaphore) }
}
#else
/// The same by a condition variable, because macOS has no semaphores without a name.
package struct ThreadSemaphore {
    private let posts = Monitor(0)

    package init() {}

    package func destroy() {}

    package func post() { posts.update { $0 += 1 } }

    package func wait() {
        _ = posts.wait { posts -> Void? in
            guard posts > 0 else { return nil }
            posts -= 1
            return ()
        }
    }
}
#endif
