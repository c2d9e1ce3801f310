/// Lets a limited number of tasks run at once. The others wait in the order of their arrival.
package actor Turns {
    private var free: Int
    private var waiting: [CheckedContinuation<Void, Never>] = []

    package init(limit: Int) { free = limit }

    package nonisolated func withTurn(_ body: () async throws -> Void) async rethrows {
        await begin()
        defer { Task { await end() } }
        try await body()
    }

    private func begin() async {
        guard free > 0 else { return await withCheckedContinuation { waiting.append($0) } }
        free -= 1
    }

    private func end() {
        guard waiting.isEmpty else { return waiting.removeFirst().resume() }
        free += 1
    }
}
