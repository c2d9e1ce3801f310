/// A value protected by a mutex. Copies of a `Locked` share the same value.
///
/// Uses a POSIX mutex instead of the standard library's `Mutex`. On Linux, the thread sanitizer understands the
/// ordering of a POSIX mutex, but reports every use of `Mutex` as a race.
///
/// The type is public and inlinable, so that other modules can specialize its generic code.
@safe
public struct Locked<Value>: @unchecked Sendable {
    /// A single allocation that holds the value, followed by the mutex.
    @usableFromInline let storage: ManagedBuffer<Value, pthread_mutex_t>

    /// Creates a new mutex that protects the value.
    @inlinable
    public init(_ value: Value) {
        unsafe storage = LockedStorage<Value>.create(minimumCapacity: 1) { storage in
            unsafe storage.withUnsafeMutablePointerToElements { mutex in
                unsafe mutex.initialize(to: pthread_mutex_t())
                // The call fails only if memory is exhausted.
                let status = unsafe pthread_mutex_init(mutex, nil)
                precondition(status == 0, "cannot create a mutex")
            }
            return value
        }
    }

    /// Runs `body` with the mutex locked. The mutex is not recursive. `body` must be fast, and must not call unknown
    /// code such as callbacks.
    @inlinable
    public func withLock<Result, Failure>(
        _ body: (inout Value) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        unsafe try storage.withUnsafeMutablePointers { value, mutex throws(Failure) in
            unsafe pthread_mutex_lock(mutex)
            defer { unsafe pthread_mutex_unlock(mutex) }
            return unsafe try body(&value.pointee)
        }
    }
}

@unsafe
@usableFromInline
final class LockedStorage<Value>: ManagedBuffer<Value, pthread_mutex_t> {
    @inlinable
    deinit {
        unsafe withUnsafeMutablePointerToElements { mutex in
            unsafe pthread_mutex_destroy(mutex)
            unsafe mutex.deinitialize(count: 1)
        }
    }
}
