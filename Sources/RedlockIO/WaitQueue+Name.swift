package import RedlockCore
internal import RedlockText

extension WaitQueue {
    /// The length of a queue's ``name(of:)``.
    package static let nameDigits = 20

    /// Returns the name of a lock's queue in a store with sorted keys. An entry's key is this name and its ``Order``.
    ///
    /// The lock's own name would not do: it may be the start of another name, and may fill the whole key. The digest
    /// has 80 bits, so that nobody can choose a name that shares the queue of another.
    package static func name(of key: [UInt8]) -> [UInt8] { [UInt8](sha1(of: key).utf8.prefix(nameDigits)) }
}
