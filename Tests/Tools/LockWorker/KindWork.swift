import Redlock
import RedlockHost
import RedlockPlatform
import RedlockServers

/// Takes locks of all kinds at random, and checks them by files that the kernel locks.
///
/// If a file is locked already, two holders that exclude each other work at the same time.
struct KindWork: Sendable {
    /// What a visit does.
    enum Kind: String, CaseIterable {
        case reader, writer, permit, several, kept, once
        /// SET NX PX on every node, by the algorithm of the Redis documentation.
        case foreign
    }

    private struct State {
        var isEnding = false
        var visits: [Kind: Int] = [:]
        var violations: [String] = []
    }

    let redlock: Redlock
    let folder: String
    private let state = Locked(State())

    private static let ttl = Duration.seconds(10)
    private static let wait = Duration.seconds(10)

    init(_ redlock: Redlock, folder: String) {
        self.redlock = redlock
        self.folder = folder
    }

    /// Answers each line of standard input, a number, when there were so many more visits. At the end of the input, it
    /// prints what was wrong, and the number of visits of each kind.
    func run(_ kinds: [Kind]) async {
        let work = (0..<2).map { _ in
            Task {
                while !state.withLock({ $0.isEnding }) {
                    // A visit may fail while nodes do.
                    try? await visit(kinds.randomElement()!)
                }
            }
        }
        while let line = StandardInput.line() {
            let end = count + Int(line)!
            while count < end { usleep(10_000) }
            print("done")
            fflush(nil)
        }
        state.withLock { $0.isEnding = true }
        for task in work { await task.value }
        let (visits, violations) = state.withLock { ($0.visits, $0.violations) }
        for violation in violations { print("violation: \(violation)") }
        for kind in kinds { print("\(kind.rawValue) \(visits[kind] ?? 0)") }
    }

    private var count: Int { state.withLock { $0.visits.values.reduce(0, +) } }

    private func visit(_ kind: Kind) async throws {
        switch kind {
        case .reader:
            try await redlock.withLock("shared", .shared, ttl: Self.ttl, waitingUpTo: Self.wait) { _ in
                await work(with: ["shared"], besideOthers: true)
            }
        case .writer:
            try await redlock.withLock("shared", ttl: Self.ttl, waitingUpTo: Self.wait) { _ in
                await work(with: ["shared"])
            }
        case .permit:
            try await redlock.withLock("pool", .permit(of: 3), ttl: Self.ttl, waitingUpTo: Self.wait) { lease in
                await work(with: ["permit \(lease.permit!)"])
            }
        case .several:
            let names = Array(["a", "b", "c"].shuffled().prefix(Int.random(in: 1...3)))
            let resource = Resource(all: names.map { Resource($0) })
            try await redlock.withLock(resource, ttl: Self.ttl, waitingUpTo: Self.wait) { _ in await work(with: names) }
        case .kept:
            // It does not wait, because two others could get the lock in a second at most.
            try await redlock.withLock(
                "kept", .exclusive(holdingAtLeast: .milliseconds(400)), ttl: Self.ttl, waitingUpTo: .zero
            ) { _ in
                // The hold began before this body, by a few milliseconds on a quiet machine.
                let now = SelfReport.monotonic()
                if now - NumberFile.read("\(folder)/kept") < 200_000_000 { note("a minimum hold was cut short") }
                NumberFile.write(now, to: "\(folder)/kept")
                await work(with: ["kept lock"])
            }
        case .once:
            let slot = "\(SelfReport.monotonic() / 300_000_000)"
            let outcome: Void? = try await redlock.once(
                "job", run: slot, ttl: Self.ttl, waitingUpTo: Self.wait, rememberedFor: .seconds(60)
            ) { _ in await work(with: ["job"]) }
            if outcome != nil, !isNew("done \(slot)") { note("slot \(slot) was done twice") }
        case .foreign:
            try await visitByDocumentation()
        }
        state.withLock { $0.visits[kind, default: 0] += 1 }
    }

    private func visitByDocumentation() async throws {
        let ports = redlock.nodes.map { UInt16($0.split(separator: ":").last!)! }
        let token = "foreign \(UInt64.random(in: 0...UInt64.max))"
        let start = SelfReport.monotonic()
        func grants() -> Int {
            ports.count {
                (try? BlockingClient(port: $0))?.command("SET", "shared", token, "NX", "PX", "10000") == .status("OK")
            }
        }
        let isHeld = grants() > ports.count / 2 && SelfReport.monotonic() - start < 8_000_000_000
        if isHeld { await work(with: ["shared"]) }
        let release = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0"
        for port in ports { _ = (try? BlockingClient(port: port))?.command("EVAL", release, "1", "shared", token) }
        try await Task.sleep(for: .milliseconds(Int.random(in: 20...200)))
        if !isHeld { throw CancellationError() }
    }

    // MARK: Files

    /// Works for a moment with these files locked.
    private func work(with names: [String], besideOthers: Bool = false) async {
        let files = names.map { unsafe open("\(folder)/\($0)", O_RDWR | O_CREAT | O_CLOEXEC, 0o600) }
        for (file, name) in zip(files, names)
        where flock(file, (besideOthers ? LOCK_SH : LOCK_EX) | LOCK_NB) != 0 {
            note("'\(name)' has two holders")
        }
        try? await Task.sleep(for: .milliseconds(Int.random(in: 0...3)))
        for file in files { close(file) }
    }

    /// Whether nobody made this file before.
    private func isNew(_ name: String) -> Bool {
        let file = unsafe open("\(folder)/\(name)", O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard file >= 0 else { return false }
        close(file)
        return true
    }

    private func note(_ violation: String) { state.withLock { $0.violations.append(violation) } }
}
