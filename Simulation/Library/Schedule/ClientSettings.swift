import RedlockCore

/// The settings in which one client differs from the run's ``SimulationOptions``.
///
/// The run's TTL, node timeout and fallback delay are upper limits for every client, because time bounds are computed
/// from the run's values.
package struct ClientSettings: Hashable, Sendable {
    /// The TTL of its acquires, in nanoseconds; at most the run's.
    package var ttl: Int64?
    /// In nanoseconds; at most the run's.
    package var nodeTimeout: Int64?
    /// In nanoseconds; at most the run's.
    package var fallbackDelay: Int64?
    /// Its fixed quarantine, in nanoseconds; at least 1 s. If the run has no quarantine, the client has none either.
    package var quarantine: Int64?
    package var driftPartsPerMillion: Int64?

    package init() {}
}

extension SimulationOptions {
    func settings(of client: Int) -> ClientSettings? {
        client < clientSettings.count ? clientSettings[client] : nil
    }

    package func ttl(of client: Int) -> Int64 { min(settings(of: client)?.ttl ?? ttl, ttl) }

    package func nodeTimeout(of client: Int) -> Int64 {
        min(settings(of: client)?.nodeTimeout ?? nodeTimeout, nodeTimeout)
    }

    package func fallbackDelay(of client: Int) -> Int64 {
        min(settings(of: client)?.fallbackDelay ?? fallbackDelay, fallbackDelay)
    }

    package func drift(of client: Int) -> Int64 {
        settings(of: client)?.driftPartsPerMillion ?? driftPartsPerMillion
    }

    /// The shortest TTL that any client uses by default, and the shortest fallback delay.
    var shortestTTL: Int64 { clientSettings.reduce(ttl) { min($0, $1.ttl ?? ttl) } }
    var shortestFallback: Int64 { clientSettings.reduce(fallbackDelay) { min($0, $1.fallbackDelay ?? fallbackDelay) } }

    func librarySettings(of client: Int) -> Settings {
        var settings = Settings.standard
        settings.nodeTimeout = Nanoseconds(nodeTimeout(of: client))
        settings.connectTimeout = Nanoseconds(connectTimeout)
        settings.quarantines = toleratesAmnesia
        settings.quarantineLength = fixedQuarantine(of: client).map { QuarantineLength(Nanoseconds($0)) } ?? .standard
        settings.watchesClocks = watchesClocks
        settings.driftPartsPerMillion = drift(of: client)
        settings.retryDelay = Nanoseconds(retryDelay)
        settings.retryJitter = Nanoseconds(retryJitter)
        settings.fallbackDelay = Nanoseconds(fallbackDelay(of: client))
        if lossMargin >= 0 { settings.lossMargin = Nanoseconds(lossMargin) }
        if inFlightLimit > 0 {
            let growth = Limits.inFlightLimit.upperBound / Limits.inFlightLimit.lowerBound
            settings.inFlightLimit = inFlightLimit...inFlightLimit * growth
        }
        return settings
    }

    /// The policy of a client that has the run's own settings and all nodes. No client has longer timeouts.
    var policy: Policy {
        let clientWithoutOwnSettings = clientSettings.count
        return Policy(
            librarySettings(of: clientWithoutOwnSettings), stores: (0..<nodes).map { store(ofNode: $0).capabilities })
    }

    /// The run's options with the settings of one client.
    package func asSeen(by client: Int) -> SimulationOptions {
        var options = self
        options.ttl = ttl(of: client)
        options.nodeTimeout = nodeTimeout(of: client)
        options.fallbackDelay = fallbackDelay(of: client)
        options.driftPartsPerMillion = drift(of: client)
        options.clientSettings = []
        return options
    }
}
