internal import Redlock
internal import RedlockPlatform
internal import RedlockSimulation

/// A worker in a client process of a live run. The worker either executes ``ClientOrder``s, or repeats a cycle: acquire
/// a lock, work, write, extend, release, and stay idle.
///
/// The simulated counterpart is in `Worker` and `Clients+Workers`.
final class Contender: Sendable {
    /// A lease that the worker holds, by its number in this process.
    private struct Holding {
        let lease: any LeaseUnderTest
        let number: Int
        let resource: Int
        var isLost = false
    }

    private struct State {
        var isAcquiring = false
        var isReleasing = false
        var request: Task<Void, Never>?
        var holding: Holding?
        var reportedEnd: Int64 = 0
        /// When the current request of a load arrived.
        var arrivedAt: Int64?
        var isStopping = false
        var random: Randomness
    }

    /// The longest time that a write takes to reach the resource, in nanoseconds.
    static let writeTime: Int64 = 5_000_000

    private let number: Int
    private let lock: any LockUnderTest
    private let options: SimulationOptions
    private let output: Output
    private let state: Locked<State>

    init(_ number: Int, lock: any LockUnderTest, options: SimulationOptions, using random: Randomness, output: Output) {
        self.number = number
        self.lock = lock
        self.options = options
        self.output = output
        state = Locked(State(random: random))
    }

    private static let holdNumbers = Locked(0)

    private func report(
        _ kind: ClientReport.Kind, holding: Holding?, at: Int64 = MachineClock.now(), value: Int64 = 0,
        other: Int64 = 0, text: String = ""
    ) {
        var report = ClientReport(kind, at: at, worker: number)
        report.resource = holding?.resource ?? 0
        report.hold = holding?.number
        report.value = value
        report.other = other
        report.text = text
        output.write(report)
    }

    private func skip(_ action: FaultSchedule.Step.Action) {
        report(.skipped, holding: nil, text: action.skipMessage())
    }

    // MARK: Acquiring

    func acquire(_ resource: Int, ttl: Int64, wait: Int64, autoRenew: Bool) {
        state.withLock { state in
            guard !state.isStopping else { return }
            guard !state.isAcquiring, state.holding == nil else { return skip(.acquire) }
            state.isAcquiring = true
            state.request = Task { await ask(resource, ttl: ttl, wait: wait, autoRenew: autoRenew) }
        }
    }

    private func ask(_ resource: Int, ttl: Int64, wait: Int64, autoRenew: Bool) async {
        var asked = ClientReport(.asked, at: MachineClock.now(), worker: number)
        asked.resource = resource
        asked.value = asked.at + wait
        asked.other = state.withLock { $0.arrivedAt }.map { asked.at - $0 } ?? 0
        output.write(asked)
        do {
            let lease = try await lock.lease(
                on: LiveKeys.key(of: resource), ttl: .nanoseconds(ttl), wait: .nanoseconds(wait),
                autoRenew: autoRenew)
            handleGrant(lease, resource: resource)
        } catch {
            var refused = ClientReport(.refused, at: MachineClock.now(), worker: number)
            refused.resource = resource
            refused.text = ((error as? RedlockError)?.code ?? .cancelled).rawValue
            state.withLock { $0.isAcquiring = false }
            output.write(refused)
        }
    }

    private func handleGrant(_ lease: any LeaseUnderTest, resource: Int) {
        let now = MachineClock.now()
        let end = lease.validUntil.machineTime
        let hold = Self.holdNumbers.withLock { count in
            count += 1
            return count
        }
        let holding = Holding(lease: lease, number: hold, resource: resource)
        state.withLock { state in
            state.isAcquiring = false
            state.holding = holding
            state.reportedEnd = end
        }
        report(.granted, holding: holding, at: now, value: end, other: lease.fencingTokenIfAny ?? 0)
        Task {
            guard let loss = await lease.waitForLoss() else { return }
            let now = MachineClock.now()
            state.withLock { if $0.holding?.number == hold { $0.holding?.isLost = true } }
            report(.lost, holding: holding, at: now, value: lease.validUntil.machineTime, text: loss.message)
        }
    }

    func cancel() {
        state.withLock { if $0.isAcquiring { $0.request?.cancel() } else { skip(.cancel) } }
    }

    // MARK: Extending

    func extend(ttl: Int64) {
        guard let holding = state.withLock({ $0.holding }) else { return skip(.extend) }
        Task { await extend(holding, ttl: ttl) }
    }

    private func extend(_ holding: Holding, ttl: Int64) async {
        do throws(RedlockError) {
            let end = try await holding.lease.extend(ttl: .nanoseconds(ttl))
            report(.extended, holding: holding, value: end.machineTime)
        } catch {
            report(
                .notExtended, holding: holding, value: holding.lease.validUntil.machineTime, text: error.code.rawValue)
        }
    }

    /// Called when any lease of this process was renewed, or failed to be. Reports it if it is the lease of this
    /// worker.
    func reportRenewal(succeeded: Bool) {
        guard state.withLock({ $0.holding != nil }) else { return }
        Task {
            guard let holding = state.withLock({ $0.holding }) else { return }
            let end = holding.lease.validUntil.machineTime
            let isNew = state.withLock { state in
                guard state.holding?.number == holding.number, end > state.reportedEnd else { return false }
                state.reportedEnd = end
                return true
            }
            if isNew {
                report(.extended, holding: holding, value: end)
            } else if !succeeded {
                report(.notExtended, holding: holding, value: end)
            }
        }
    }

    // MARK: Writing

    /// Checks the lease, and writes `delay` later if enough of the validity is left.
    func write(in delay: Int64) {
        guard let holding = state.withLock({ $0.holding }) else {
            skip(.write)
            return report(.writeRefused, holding: nil)
        }
        guard check(holding) else { return }
        Task { await write(holding, checkedAt: MachineClock.now(), in: delay) }
    }

    private func check(_ holding: Holding) -> Bool {
        let isLost = state.withLock { $0.holding?.isLost ?? true }
        guard !isLost,
            holding.lease.remaining.nanoseconds > Self.writeTime + max(Self.writeTime, options.checkToWrite)
        else {
            report(.writeRefused, holding: holding)
            return false
        }
        return true
    }

    private func write(_ holding: Holding, checkedAt: Int64, in delay: Int64) async {
        if delay > 1_000_000 { try? await Task.sleep(for: .nanoseconds(delay)) }
        report(.written, holding: holding, value: checkedAt, other: checkedAt + delay)
    }

    // MARK: Releasing

    func release() {
        guard state.withLock({ $0.holding != nil }) else { return skip(.release) }
        Task { await releaseLease() }
    }

    private func releaseLease() async {
        let holding = state.withLock { state -> Holding? in
            guard !state.isReleasing else { return nil }
            state.isReleasing = state.holding != nil
            return state.holding
        }
        guard let holding else { return }
        report(.releasing, holding: holding, value: holding.lease.validUntil.machineTime)
        await holding.lease.release()
        state.withLock { state in
            state.holding = nil
            state.isReleasing = false
        }
        report(.released, holding: holding)
    }

    // MARK: Following a load

    /// Makes the requests of a workload that a user has described, until an order to stop.
    func follow(_ load: Load, arrivals: Arrivals, start: Int64) async {
        var arrivals = arrivals.starting(at: MachineClock.now() - start)
        while !isStopping,
            let next = state.withLock({ arrivals.next(at: MachineClock.now() - start, using: &$0.random) })
        {
            await sleep(until: start + next.at)
            state.withLock { $0.arrivedAt = start + next.at }
            acquire(next.resource, ttl: options.ttl, wait: load.wait, autoRenew: options.autoRenewing > 0)
            await state.withLock { $0.request }?.value
            let end = MachineClock.now() + state.withLock { $0.random.within(load.work) }
            while let holding = state.withLock({ $0.holding }), !holding.isLost, !isStopping,
                case let now = MachineClock.now(), now < end
            {
                let step = min(options.checkToWrite, end - now)
                if check(holding) { await write(holding, checkedAt: now, in: step) }
                await sleep(until: now + step)
            }
            await releaseLease()
        }
    }

    // MARK: Working without orders

    /// Works until an order to stop.
    func work() async {
        await think()
        while !isStopping {
            let (resource, ttl, wait, autoRenew, patience) = draw()
            let request = Task { await ask(resource, ttl: ttl, wait: wait, autoRenew: autoRenew) }
            state.withLock { state in
                state.isAcquiring = true
                state.request = request
            }
            if let patience {
                try? await Task.sleep(for: .nanoseconds(patience))
                request.cancel()
            }
            await request.value
            if let holding = state.withLock({ $0.holding }) {
                await hold(holding)
                await releaseLease()
                await think()
            } else {
                // A worker that asks again at once would keep all clients busy, itself included.
                await think(beyond: options.retryDelay + options.retryJitter)
            }
        }
        output.write(ClientReport(.ended, at: MachineClock.now(), worker: number))
    }

    private func draw() -> (resource: Int, ttl: Int64, wait: Int64, autoRenew: Bool, patience: Int64?) {
        state.withLock { state in
            let resource = Int(state.random.below(Int64(options.resources)))
            let shorter = state.random.chance(perMille: 100)
            let ttl = shorter ? max(options.ttl / 2, SimulationOptions.milliseconds(10)) : options.ttl
            let wait = state.random.below(options.wait + 1)
            let autoRenew = state.random.chance(perMille: options.autoRenewing)
            let givesUp = state.random.chance(perMille: options.cancelled)
            let patience = 1 + state.random.below(options.nodeTimeout * 2)
            return (resource, ttl, wait, autoRenew, givesUp ? patience : nil)
        }
    }

    private func hold(_ holding: Holding) async {
        let length = state.withLock { 1 + $0.random.below(options.hold) }
        let end = MachineClock.now() + length
        while MachineClock.now() < end, !isStopping, state.withLock({ $0.holding?.isLost == false }) {
            let (dice, pause) = state.withLock { state in
                (state.random.below(100), 1 + state.random.below(options.hold / 4 + 1))
            }
            if dice < 60 {
                if check(holding) { await write(holding, checkedAt: MachineClock.now(), in: 0) }
            } else if dice < 80 {
                await extend(holding, ttl: state.withLock { extensionTTL(&$0.random) })
            }
            try? await Task.sleep(for: .nanoseconds(min(pause, max(1, end - MachineClock.now()))))
        }
    }

    /// The usual TTL, or sometimes a random one.
    private func extensionTTL(_ random: inout Randomness) -> Int64 {
        guard options.otherExtensions > 0, random.chance(perMille: options.otherExtensions) else { return options.ttl }
        let least = min(max(options.ttl / 4, SimulationOptions.milliseconds(10)), options.ttl)
        return random.within(least...options.ttl)
    }

    private func think(beyond least: Int64 = 0) async {
        let length = state.withLock { least + 1 + $0.random.below(max(options.think, 1)) }
        await sleep(until: MachineClock.now() + length)
    }

    private func sleep(until end: Int64) async {
        while !isStopping, MachineClock.now() < end {
            try? await Task.sleep(for: .nanoseconds(min(end - MachineClock.now(), 100_000_000)))
        }
    }

    private var isStopping: Bool { state.withLock { $0.isStopping } }

    /// Starts nothing new from now on.
    func stop() {
        state.withLock { state in
            state.isStopping = true
            if state.isAcquiring { state.request?.cancel() }
        }
    }

    /// Waits for the current request, and releases the lease.
    func end() async {
        await state.withLock({ $0.request })?.value
        await releaseLease()
    }
}
