/// A value that only one thread at a time can access. Copies share one value.
///
/// It uses a POSIX mutex and not the standard library's `Mutex`. On Linux, the thread sanitizer understands the
/// ordering of a POSIX mutex, but reports every use of `Mutex` as a race.
///
/// The type is public and inlinable, because otherwise other modules do not get a specialized copy of its code.
@safe
public struct Locked<Value>: @unchecked Sendable {
    /// One object holds the value and the mutex behind it.
    @usableFromInline let storage: ManagedBuffer<Value, pthread_mutex_t>

    /// Creates a value that nothing else shares.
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

    /// Runs `body` while no other thread accesses the value. It is not recursive. `body` must not be slow or call
    /// foreign code.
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
