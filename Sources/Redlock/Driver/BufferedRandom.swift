internal import RedlockPlatform

/// A generator that reads the system's random numbers 32 at a time. Without the buffer, each owner ID costs three
/// system calls.
///
/// Two processes must never generate the same owner ID. If a process is cloned from a memory snapshot, all clones get
/// the same buffered numbers. To avoid that, the event loop discards the buffer before it sleeps. A `fork` is safe,
/// because only the loop's thread uses the buffer, and the child process does not have that thread.
final class BufferedRandom: RandomNumberGenerator {
    /// The buffer holds 256 bytes, the most that one call of `fillWithRandomBytes` can fill.
    private var numbers = [UInt64](repeating: 0, count: 32)
    private var unused = 0

    func discard() { unused = 0 }

    func next() -> UInt64 {
        if unused == 0 {
            guard unsafe numbers.withUnsafeMutableBytes({ unsafe fillWithRandomBytes($0) }) else {
                return .random(in: 0 ... .max)
            }
            unused = numbers.count
        }
        unused -= 1
        return numbers[unused]
    }
}
