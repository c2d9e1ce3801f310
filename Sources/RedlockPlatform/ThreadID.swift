/// Identifies a running thread.
public struct ThreadID: Equatable, Sendable {
    /// The bits of the `pthread_t`, which is a number on some systems and a pointer on others.
    @usableFromInline let bits: UInt

    /// The ID of the calling thread.
    @inlinable
    public static var current: ThreadID {
        #if canImport(Glibc)
        ThreadID(bits: pthread_self())
        #else
        unsafe ThreadID(bits: UInt(bitPattern: pthread_self()))
        #endif
    }

    @inlinable
    init(bits: UInt) { self.bits = bits }

    /// Whether both IDs identify the same thread.
    @inlinable
    public static func == (left: ThreadID, right: ThreadID) -> Bool { left.bits == right.bits }

    package func signal(_ number: Int32) {
        #if canImport(Glibc)
        pthread_kill(bits, number)
        #else
        unsafe pthread_kill(pthread_t(bitPattern: bits)!, number)
        #endif
    }
}
