/// All inputs that determine a run: the random seed, the options, and the faults.
package struct FaultSchedule: Hashable, Sendable {
    package var seed: UInt64
    package var options = SimulationOptions()
    /// The faults, ordered by their beginning.
    package var faults: [Fault] = []
    package var script: [Step] = []
    /// The time after which no fault begins. A fault that has begun keeps its duration.
    package var healAt = SimulationOptions.milliseconds(20_000)
    /// The end of the run.
    package var endAt = SimulationOptions.milliseconds(40_000)
    /// The rule that is broken on purpose; nil for the library as it ships.
    package var mutant: String?

    package init(seed: UInt64) {
        self.seed = seed
    }

    /// A step of a worker in a scenario.
    package struct Step: Hashable, Sendable {
        package enum Action: String, Hashable, Sendable, CaseIterable {
            case acquire
            case extend
            case release
            case cancel
            /// Check the lease and write to the resource, if it is valid.
            case write
        }

        package var at: Int64
        package var worker: Int
        package var action: Action
        package var resource = 0
        /// The TTL of an acquire or an extension; zero for the run's.
        package var ttl: Int64 = 0
        /// How long an acquire waits.
        package var wait: Int64 = 0
        /// The maximum hold of an acquire; zero for no limit.
        package var maximumHold: Int64 = 0
        /// The largest number of attempts of an acquire; zero for no limit.
        package var maximumAttempts = 0
        /// The time between the worker's check and its write.
        package var delay: Int64 = 0
        package var autoRenew = false

        package init(_ action: Action, at: Int64, worker: Int) {
            self.action = action
            self.at = at
            self.worker = worker
        }
    }

    /// A node syncs its log, or takes a snapshot, at this time and at every whole period before and after it.
    package func syncPhase(ofNode node: Int) -> Int64 {
        var random = Randomness(seed: seed, purpose: .node, index: node, epoch: -1)
        return options.alignsSyncs ? 0 : -random.below(SettingValue.longestTime)
    }

    /// The end of the last fault, which may be later than `healAt`.
    package var lastFaultEnd: Int64 {
        faults.reduce(0) { max($0, $1.end) }
    }

    /// When the run stops. Without a ``Load``, it waits for the end of each fault that has one.
    package var stopAt: Int64 {
        options.load?.end ?? faults.reduce(endAt) { max($0, $1.duration >= Load.forever ? $1.at : $1.end) }
    }

    /// The end of the last fault or the last step of a ``Rollout``.
    package var lastChange: Int64 { max(lastFaultEnd, options.rollout?.newAt.max() ?? 0) }
}
