// Code of a package that depends on this one. .ci/examples compiles it with NonisolatedNonsendingByDefault off and on.

import Redlock
import RedlockTesting

/// Not Sendable.
final class Invoice {
    var isPaid = false

    func save() async throws {}
}

func payInHandler(_ invoice: Invoice, with redlock: Redlock) async throws {
    try await redlock.withLock("a") { _ in try await invoice.save() }
    try await redlock.withLock("a", .fenced) { _ in try await invoice.save() }
    try await redlock.withLockIfAvailable("a") { _ in try await invoice.save() }
    try await redlock.withLockIfAvailable("a", .shared) { _ in try await invoice.save() }
    try await redlock.once("a", run: "v42") { _ in try await invoice.save() }
    try await redlock.once("a", .fenced, run: "v42") { _ in try await invoice.save() }
    try await redlock.runOnSchedule("a", .cron("@daily")) { _ in try await invoice.save() }
    try await redlock.runOnSchedule("a", .cron("@daily"), .fenced) { _ in try await invoice.save() }
    try await redlock.lead("a") { _ in try await invoice.save() }
    try await redlock.withWaitsEnding(when: gracefulShutdown) { try await invoice.save() }
    try await Redlock.withClient(nodes: ["redis://a"]) { _ in try await invoice.save() }
    try await Redlock.withClient(nodes: InMemoryNodes(3)) { _ in try await invoice.save() }
    invoice.isPaid = true
}

actor Cashier {
    let invoice = Invoice()

    func pay(with redlock: Redlock) async throws {
        try await redlock.withLock("a") { _ in invoice.isPaid = true }
        try await redlock.withLock("a", .fenced) { _ in invoice.isPaid = true }
        try await redlock.withLockIfAvailable("a") { _ in invoice.isPaid = true }
        try await redlock.withLockIfAvailable("a", .shared) { _ in invoice.isPaid = true }
        try await redlock.once("a", run: "v42") { _ in invoice.isPaid = true }
        try await redlock.once("a", .fenced, run: "v42") { _ in invoice.isPaid = true }
        try await redlock.runOnSchedule("a", .cron("@daily")) { _ in invoice.isPaid = true }
        try await redlock.runOnSchedule("a", .cron("@daily"), .fenced) { _ in invoice.isPaid = true }
        try await redlock.lead("a") { _ in invoice.isPaid = true }
        try await redlock.withWaitsEnding(when: gracefulShutdown) { invoice.isPaid = true }
        try await Redlock.withClient(nodes: ["redis://a"]) { _ in invoice.isPaid = true }
        try await Redlock.withClient(nodes: InMemoryNodes(3)) { _ in invoice.isPaid = true }
    }

    func saveLocalObject(with redlock: Redlock) async throws {
        let draft = Invoice()
        try await redlock.withLock("a") { _ in try await draft.save() }
    }
}

@MainActor
func payOnMainActor(_ invoice: Invoice, with redlock: Redlock) async throws {
    try await redlock.withLock("a") { _ in invoice.isPaid = true }
    try await redlock.withLock("a", .fenced) { _ in invoice.isPaid = true }
    try await redlock.withLockIfAvailable("a") { _ in invoice.isPaid = true }
    try await redlock.withLockIfAvailable("a", .shared) { _ in invoice.isPaid = true }
    try await redlock.once("a", run: "v42") { _ in invoice.isPaid = true }
    try await redlock.once("a", .fenced, run: "v42") { _ in invoice.isPaid = true }
    try await redlock.runOnSchedule("a", .cron("@daily")) { _ in invoice.isPaid = true }
    try await redlock.runOnSchedule("a", .cron("@daily"), .fenced) { _ in invoice.isPaid = true }
    try await redlock.lead("a") { _ in invoice.isPaid = true }
    try await redlock.withWaitsEnding(when: gracefulShutdown) { invoice.isPaid = true }
    try await Redlock.withClient(nodes: ["redis://a"]) { _ in invoice.isPaid = true }
    try await Redlock.withClient(nodes: InMemoryNodes(3)) { _ in invoice.isPaid = true }
}

func wrapper<Value>(with redlock: Redlock, _ body: (Redlock.Lease) async throws -> Value) async throws -> Value {
    try await redlock.withLock("a") { try await body($0) }
}
