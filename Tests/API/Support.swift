import Redlock

extension Redlock.Configuration {
    /// The defaults, with TTLs of up to a minute.
    static var minute: Self {
        var configuration = Self()
        configuration.ttlLimits = .milliseconds(10) ... .seconds(60)
        return configuration
    }
}
