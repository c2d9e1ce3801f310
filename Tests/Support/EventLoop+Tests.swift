package import RedlockIO

extension EventLoop {
    /// Runs a test beside a loop of its own.
    package static func withLoop(_ body: (EventLoop) async throws -> Void) async throws {
        let loop = try EventLoop()
        try loop.start(onTimer: {}, onIteration: {})
        defer { loop.perform { loop.stop() } }
        try await body(loop)
    }

    /// Runs a closure on the loop. The caller waits meanwhile, so the closure may use the caller's objects.
    package func evaluate<Value: Sendable>(_ body: @escaping () throws -> Value) async throws -> Value {
        nonisolated(unsafe) let body = body
        return try await withCheckedThrowingContinuation { continuation in
            perform { continuation.resume(with: Result { try unsafe body() }) }
        }
    }
}
