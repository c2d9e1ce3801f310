internal import RedlockPlatform

/// Random numbers of the operating system, read in bulk: a token needs three, and the system call is its most expensive
/// part.
///
/// Only one thread may use it at a time.
@safe
package final class RandomBytes: RandomNumberGenerator {
    /// Most bytes that the kernel returns without interruption.
    private static let bulk = 256

    /// Not an array, because Swift would check each use for exclusive access.
    private let words = UnsafeMutableBufferPointer<UInt64>.allocate(capacity: bulk / MemoryLayout<UInt64>.size)
    /// How many of these words are unused.
    private var left = 0

    package init() {}

    deinit {
        unsafe words.deallocate()
    }

    package func next() -> UInt64 {
        if left == 0 { fill() }
        left -= 1
        return unsafe words[left]
    }

    private func fill() {
        let isFilled = unsafe fillRandomly(words.baseAddress!, count: Self.bulk)
        // This fails only on kernels that are too old for Swift.
        precondition(isFilled, "random numbers: \(describeError(errno))")
        left = unsafe words.count
    }
}
