internal import RedlockPlatform

/// Caches the values that are loaded from the certificate and key files of ``TLSSettings``, so that the event loop
/// never reads these files: a file system can hang.
///
/// Each new connection uses the cached value and triggers a background reload. So certificates can be replaced without
/// a restart. If the reload fails, the old value stays in use.
package final class TLSFileCache<Value: Sendable, Failure: Error>: Sendable {
    private let load: @Sendable (TLSSettings, _ old: Value?) throws(Failure) -> Value
    private let values = Locked<[TLSSettings: Value]>([:])
    private let reading = Locked<Set<TLSSettings>>([])

    package init(load: @escaping @Sendable (TLSSettings, _ old: Value?) throws(Failure) -> Value) { self.load = load }

    /// Loads the files into the cache, blocking the calling thread. Call this when a client is created.
    @discardableResult
    package func read(_ settings: TLSSettings) throws(Failure) -> Value {
        let value = try load(settings, values.withLock { $0[settings.files] })
        // `updateValue` returns the old value, so that value is deallocated only after the mutex is unlocked.
        _ = values.withLock { $0.updateValue(value, forKey: settings.files) }
        return value
    }

    /// Returns the cached value, and reloads the files in the background. Blocks only if ``read(_:)`` has not succeeded
    /// yet.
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
    /// The settings without the server name, so that nodes with the same files share a cache entry.
    fileprivate var files: TLSSettings {
        var files = self
        files.serverName = nil
        return files
    }
}
