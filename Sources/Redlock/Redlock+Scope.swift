extension Redlock {
    /// Creates an instance, runs `body` with it, and shuts it down, also if `body` throws.
    ///
    /// ```swift
    /// try await Redlock.withClient(nodes: ["redis://10.0.0.1", "redis://10.0.0.2", "redis://10.0.0.3"]) { redlock in
    ///     try await redlock.withLock("invoice:42") { _ in try await write() }
    /// }
    /// ```
    ///
    /// `body` runs on the caller's task. Release the leases that you acquire by hand before it ends: ``shutdown()`` waits for
    /// them.
    ///
    /// - Parameters:
    ///   - nodes: 1 to 15 URLs, as in ``init(nodes:replacing:configuration:)``.
    ///   - old: The list that `nodes` replaces, while clients change from one to the other. Default nil.
    ///   - configuration: Times, limits and observers.
    ///   - body: The code that uses the instance.
    /// - Returns: The value that `body` returned.
    /// - Throws: The error that `body` threw, or what ``init(nodes:replacing:configuration:)`` throws.
    public static func withClient<Value>(
        nodes: [String], replacing old: [String]? = nil, configuration: Configuration = Configuration(),
        _ body: (Redlock) async throws -> Value
    ) async throws -> Value {
        let redlock = try Redlock(nodes: nodes, replacing: old, configuration: configuration)
        return try await redlock.shuttingDown { try await body(redlock) }
    }

    /// Runs the body, and shuts down after it, so that releases reach the nodes before the program ends.
    package func shuttingDown<Value>(after body: () async throws -> Value) async throws -> Value {
        let outcome: Result<Value, any Error>
        do { outcome = .success(try await body()) } catch { outcome = .failure(error) }
        await shutdown()
        return try outcome.get()
    }
}
