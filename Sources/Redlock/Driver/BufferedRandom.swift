internal import RedlockPlatform

/// The system's random numbers, read 32 at a time. Without the buffer, each owner ID costs three system calls.
///
/// Two processes must never draw the same owner ID. So the event loop discards the buffer before it sleeps: the clones of a memory
/// snapshot would share what is left. The child of a `fork` does not have the loop's thread.
final class BufferedRandom: RandomNumberGenerator {
    /// `fillWithRandomBytes` gives at most 256 bytes.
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
