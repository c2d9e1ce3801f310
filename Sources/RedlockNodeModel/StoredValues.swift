package import RedlockCore

/// The ``VersionedValue`` entries that one server stores. Times are in milliseconds of the server's wall clock.
package struct StoredValues: Equatable, Sendable {
    private struct Entry: Equatable {
        let value: VersionedValue
        let expiresAt: Int64?

        func isLive(at wall: Int64) -> Bool { wall <= expiresAt ?? .max }
    }

    private var entries: [[UInt8]: Entry] = [:]

    /// The value under the key, even if it has expired.
    package subscript(key: [UInt8]) -> VersionedValue? { entries[key]?.value }

    func read(_ key: [UInt8], at wall: Int64) -> KeyReport {
        guard let entry = entries[key], entry.isLive(at: wall) else { return KeyReport() }
        let remaining: Nanoseconds = entry.expiresAt.map { .milliseconds($0 - wall) } ?? .forever
        return KeyReport(stored: entry.value.stored.utf8, remaining: remaining)
    }

    func accepts(_ value: VersionedValue, under key: [UInt8], at wall: Int64) -> Bool {
        guard let entry = entries[key], entry.isLive(at: wall) else { return true }
        return value.version > entry.value.version
    }

    mutating func write(_ value: VersionedValue, under key: [UInt8], for lifetime: Int64?, at wall: Int64) {
        entries = entries.filter { $0.value.isLive(at: wall) }
        entries[key] = Entry(value: value, expiresAt: lifetime.map { wall + $0 })
    }
}
