internal import RedlockPlatform

/// Keeps what is made from the files of ``TLSSettings``, so that the event loop never reads them: a file system can hang.
///
/// A connection gets what was read last, and has the files read again for the next one. So certificates can be replaced without a
/// restart, and files that cannot be loaded leave the old ones in use.
package final class TLSFileCache<Value: Sendable, Failure: Error>: Sendable {
    private let load: @Sendable (TLSSettings, _ old: Value?) throws(Failure) -> Value
    private let values = Locked<[TLSSettings: Value]>([:])
    private let reading = Locked<Set<TLSSettings>>([])

    package init(load: @escaping @Sendable (TLSSettings, _ old: Value?) throws(Failure) -> Value) { self.load = load }

    /// Reads the files, and blocks for that long. Call it when a client is created.
    @discardableResult
    package func read(_ settings: TLSSettings) throws(Failure) -> Value {
        let value = try load(settings, values.withLock { $0[settings.files] })
        // The old value is released outside of the lock.
        _ = values.withLock { $0.updateValue(value, forKey: settings.files) }
        return value
    }

    /// Does not block, if ``read(_:)`` has succeeded before.
    package func latest(_ settings: TLSSettings) throws(Failure) -> Value {
        let files = settings.files
        guard let value = values.withLock({ $0[files] }) else { return try read(settings) }
        guard reading.withLock({ $0.insert(files).inserted }) else { return value }
        let end: @Sendable () -> Void = { [self] in reading.withLock { _ = $0.remove(files) } }
        do {
            try startThread("redlock-tls") { [self] in
                _ = try? read(settings)
                end()
            }
        } catch {
            end()
        }
        return value
    }
}

extension TLSSettings {
    /// The part that nodes can share.
    fileprivate var files: TLSSettings {
        var files = self
        files.serverName = nil
        return files
    }
}
