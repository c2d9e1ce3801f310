internal import CRedlockLivePage
internal import RedlockPlatform

/// Controls the wall clock and the disk behaviour that one process sees, through the preloaded library (``ClockShim``).
///
/// Only one thread at a time may change the settings.
@safe
package final class ClockControl: @unchecked Sendable {
    package struct MapError: Error, CustomStringConvertible {
        package let description: String
    }

    private let page: UnsafeMutablePointer<redlock_live_page>
    private static let size = MemoryLayout<redlock_live_page>.size

    /// The file that the shim maps. The process finds its path in the environment variable ``variable``.
    package let path: String
    /// The rate that was set last, in parts per billion.
    package private(set) var rate: Int64 = 0

    package static let variable = REDLOCK_LIVE_PAGE_VARIABLE

    /// Creates and maps the file.
    package init(path: String) throws(MapError) {
        self.path = path
        let descriptor = unsafe open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0, ftruncate(descriptor, Self.size) == 0 else {
            throw MapError(description: "cannot create \(path): \(describeError(errno))")
        }
        defer { close(descriptor) }
        let mapping = unsafe mmap(nil, Self.size, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0)
        guard let mapping = unsafe mapping, unsafe mapping != MAP_FAILED else {
            throw MapError(description: "cannot map \(path): \(describeError(errno))")
        }
        unsafe page = mapping.bindMemory(to: redlock_live_page.self, capacity: 1)
    }

    deinit {
        unsafe munmap(page, Self.size)
    }

    /// The current offset of the wall clock, in nanoseconds.
    package var skew: Int64 {
        unsafe redlock_clock_skew(redlock_page_clock(page), MachineClock.monotonic())
    }

    package func jump(by amount: Int64) {
        set(offset: skew + amount, rate: rate)
    }

    /// Keeps the current offset, and lets the clock run `rate` parts per billion off from now on.
    package func setRate(_ rate: Int64) {
        set(offset: skew, rate: rate)
    }

    /// Returns to the machine's clock.
    package func reset() {
        set(offset: 0, rate: 0)
    }

    private func set(offset: Int64, rate: Int64) {
        self.rate = rate
        unsafe redlock_page_set_clock(
            page, redlock_clock_setting(offset_ns: offset, rate_ppb: rate, base_ns: MachineClock.monotonic()))
    }

    /// Sets by how much longer the process waits for the disk at every sync, in nanoseconds.
    package func setSyncStall(_ nanoseconds: Int64) {
        unsafe redlock_page_set_sync_stall(page, nanoseconds)
    }

    /// The size of a file up to its last sync; nil if it was never synced. The process must have ended.
    package func syncedSize(inode: UInt64) -> Int64? {
        let size = unsafe redlock_page_synced_size(page, inode)
        return size < 0 ? nil : size
    }
}
