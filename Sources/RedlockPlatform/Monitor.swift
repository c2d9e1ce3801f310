/// A value protected by a mutex, with a condition variable on which threads can wait for the value to change.
///
/// Waiting blocks the thread, so Swift concurrency tasks must not wait on a monitor.
@safe
package final class Monitor<Value>: @unchecked Sendable {
    private let mutex = UnsafeMutablePointer<pthread_mutex_t>.allocate(capacity: 1)
    private let condition = UnsafeMutablePointer<pthread_cond_t>.allocate(capacity: 1)
    private var value: Value

    package init(_ value: Value) {
        self.value = value
        unsafe mutex.initialize(to: pthread_mutex_t())
        unsafe condition.initialize(to: pthread_cond_t())
        unsafe pthread_mutex_init(mutex, nil)
        var attributes = pthread_condattr_t()
        unsafe pthread_condattr_init(&attributes)
        #if !canImport(Darwin)
        // Use the monotonic clock, because the wall clock may be set during a wait.
        unsafe pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC)
        #endif
        unsafe pthread_cond_init(condition, &attributes)
        unsafe pthread_condattr_destroy(&attributes)
    }

    deinit {
        unsafe pthread_cond_destroy(condition)
        unsafe pthread_mutex_destroy(mutex)
        unsafe condition.deallocate()
        unsafe mutex.deallocate()
    }

    /// Runs `body` with the mutex locked, and then wakes all waiting threads.
    package func update<Result>(_ body: (inout Value) -> Result) -> Result {
        unsafe pthread_mutex_lock(mutex)
        defer {
            unsafe pthread_cond_broadcast(condition)
            unsafe pthread_mutex_unlock(mutex)
        }
        return body(&value)
    }

    /// Blocks until `body` returns a non-nil result. `body` is called immediately, and again after each update.
    ///
    /// - Parameter limit: The timeout, in nanoseconds; nil to wait forever.
    /// - Returns: The result of `body`, or nil on timeout.
    package func wait<Result>(atMost limit: Int64? = nil, for body: (inout Value) -> Result?) -> Result? {
        unsafe pthread_mutex_lock(mutex)
        defer { unsafe pthread_mutex_unlock(mutex) }
        let now = readClock(CLOCK_MONOTONIC)
        let deadline = limit.map { now + min($0, .max - now) }
        while true {
            if let result = body(&value) { return result }
            guard waitForChange(until: deadline) else { return body(&value) }
        }
    }

    /// Waits on the condition variable, and returns false on timeout. The deadline is in nanoseconds on the monotonic
    /// clock.
    private func waitForChange(until deadline: Int64?) -> Bool {
        guard let deadline else {
            unsafe pthread_cond_wait(condition, mutex)
            return true
        }
        #if canImport(Darwin)
        var rest = timespec(nanoseconds: max(0, deadline - readClock(CLOCK_MONOTONIC)))
        return unsafe pthread_cond_timedwait_relative_np(condition, mutex, &rest) != ETIMEDOUT
        #else
        var time = timespec(nanoseconds: deadline)
        return unsafe pthread_cond_timedwait(condition, mutex, &time) != ETIMEDOUT
        #endif
    }
}
