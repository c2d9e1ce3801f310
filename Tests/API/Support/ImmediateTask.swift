// The package supports older versions of macOS than `Task.immediate` does, and a suite cannot have an availability of
// its own.

/// Starts a task, and returns when it has suspended for the first time.
func immediateTask<Value>(_ body: @escaping @Sendable () async -> Value) -> Task<Value, Never> {
    guard #available(macOS 26, *) else { fatalError("these tests need macOS 26") }
    return Task.immediate { await body() }
}

func immediateTask<Value>(_ body: @escaping @Sendable () async throws -> Value) -> Task<Value, any Error> {
    guard #available(macOS 26, *) else { fatalError("these tests need macOS 26") }
    return Task.immediate { try await body() }
}
