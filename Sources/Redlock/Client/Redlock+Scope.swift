internal import RedlockCore

extension Redlock {
    /// Creates a client, runs `body` with it, and shuts it down, even if `body` throws.
    ///
    /// ```swift
    /// try await Redlock.withClient(nodes: ["redis://10.0.0.1", "redis://10.0.0.2", "redis://10.0.0.3"]) { redlock in
    ///     try await redlock.withLock("invoice:42", waitingUpTo: .seconds(5)) { _ in try await write() }
    /// }
    /// ```
    ///
    /// `body` runs on the caller's task. Release manually acquired leases before `body` returns: ``shutdown()`` waits
    /// for them.
    ///
    /// - Parameters:
    ///   - nodes: 1 to 15 URLs, as in ``init(nodes:configuration:)-([String],_)``.
    ///   - configuration: The client's settings.
    ///   - isolation: The caller's actor. Keep the default.
    ///   - body: The code that uses the client.
    /// - Returns: The value that `body` returned.
    /// - Throws: The error that `body` threw, or an error from ``init(nodes:configuration:)-([String],_)``.
    public static func withClient<Value>(
        nodes: [String], configuration: Configuration = Configuration(), isolation: isolated (any Actor)? = #isolation,
        _ body: (Redlock) async throws -> Value
    ) async throws -> Value {
        try await withClient(nodes: NodeList(nodes), configuration: configuration, isolation: isolation, body)
    }

    /// Runs `body` with a client created from a ``NodeList``. Otherwise the same as the function that takes URLs.
    ///
    /// - Throws: The error that `body` threw, or ``RedlockError`` with the code `invalidArgument` or `system`.
    public static func withClient<Value>(
        nodes: NodeList, configuration: Configuration = Configuration(), isolation: isolated (any Actor)? = #isolation,
        _ body: (Redlock) async throws -> Value
    ) async throws -> Value {
        let redlock = try Redlock(nodes: nodes, configuration: configuration)
        return try await redlock.shuttingDown { try await body(redlock) }
    }

    /// Waits until `signal` returns or the task is cancelled, and then shuts the client down. The client also works
    /// without a call to this method.
    ///
    /// To use the client with swift-service-lifecycle, conform it to `Service`. In the `run()` method, call this method
    /// with `gracefulShutdown` as the signal.
    public func run(until signal: () async throws -> Void) async {
        try? await signal()
        await shutdown()
    }

    /// Runs `body` and then shuts the client down, so that releases reach the nodes before the program exits.
    package func shuttingDown<Value>(after body: () async throws -> Value) async throws -> Value {
        let outcome: Result<Value, any Error>
        do { outcome = .success(try await body()) } catch { outcome = .failure(error) }
        await shutdown()
        return try outcome.get()
    }
}
