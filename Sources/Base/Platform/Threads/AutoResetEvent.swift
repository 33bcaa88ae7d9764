internal import Glibc

/// Wakes one waiting thread. Timeouts use the monotonic clock, so that changes of the wall clock do
/// not affect them.
///
/// `@unchecked Sendable`: `isSignalled` is accessed only while `mutex` is held; mutex and condition
/// are created before the value is shared, do not move, and are freed with it.
@safe
public final class AutoResetEvent: @unchecked Sendable {
    private let mutex: UnsafeMutablePointer<pthread_mutex_t>
    private let condition: UnsafeMutablePointer<pthread_cond_t>
    private var isSignalled = false

    public init() {
        unsafe mutex = .allocate(capacity: 1)
        unsafe condition = .allocate(capacity: 1)
        var attributes = pthread_condattr_t()
        let codes = unsafe [
            pthread_mutex_init(mutex, nil),
            pthread_condattr_init(&attributes),
            pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC),
            pthread_cond_init(condition, &attributes),
            pthread_condattr_destroy(&attributes),
        ]
        precondition(codes.allSatisfy { $0 == 0 }, "a mutex and a condition: \(codes)")
    }

    deinit {
        unsafe pthread_cond_destroy(condition)
        unsafe pthread_mutex_destroy(mutex)
        unsafe condition.deallocate()
        unsafe mutex.deallocate()
    }

    public func signal() {
        unsafe pthread_mutex_lock(mutex)
        isSignalled = true
        unsafe pthread_mutex_unlock(mutex)
        // Signal after unlocking, or the woken thread would at once wait for the mutex.
        unsafe pthread_cond_signal(condition)
    }

    /// Takes a signal that was sent, without waiting for one.
    public func poll() -> Bool {
        unsafe pthread_mutex_lock(mutex)
        let wasSignalled = isSignalled
        isSignalled = false
        unsafe pthread_mutex_unlock(mutex)
        return wasSignalled
    }

    /// Waits for `signal` or until the time has passed. A signal sent before the call counts.
    public func wait(milliseconds: Int64) {
        let end = monotonicNanoseconds() + UInt64(max(milliseconds, 0)) * 1_000_000
        var until = timespec(
            tv_sec: Int(end / 1_000_000_000),
            tv_nsec: Int(end % 1_000_000_000)
        )
        unsafe pthread_mutex_lock(mutex)
        var code: Int32 = 0
        while !isSignalled, code == 0 {
            code = unsafe pthread_cond_timedwait(condition, mutex, &until)
        }
        isSignalled = false
        unsafe pthread_mutex_unlock(mutex)
    }
}
