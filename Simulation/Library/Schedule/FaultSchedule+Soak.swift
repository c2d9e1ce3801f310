extension FaultSchedule {
    /// The length of one period of a soak test, in nanoseconds. Each period has a new random choice of faults.
    private static let period = SimulationOptions.milliseconds(20_000)
    /// In how many of 1000 periods a kind of fault is left out.
    private static let leftOutOfPeriod: Int64 = 500

    /// Makes a long schedule for a given run. Every 20 s it has another choice of faults. There are few at a time, so
    /// that work goes on between them and can be disturbed.
    package init(soak seed: UInt64, _ options: SimulationOptions, _ profile: Profile, lasting length: Int64) {
        self.init(seed: seed)
        self.options = options
        healAt = length
        var begin: Int64 = 0
        var number = 0
        while begin < length {
            let end = min(begin + Self.period, length)
            for kind in profile.kinds {
                var random = Randomness(
                    seed: seed, purpose: .faults, index: Fault.Kind.allCases.firstIndex(of: kind)!, epoch: number)
                guard !random.chance(perMille: Self.leftOutOfPeriod) else { continue }
                let pause = random.within(3_000...12_000)
                var time = begin + SimulationOptions.milliseconds(random.within(0...pause))
                while time < end {
                    add(kind, at: time, profile: profile, using: &random)
                    time += SimulationOptions.milliseconds(random.within(1...(2 * pause)))
                }
            }
            begin = end
            number += 1
        }
        faults.sort { $0.at < $1.at }
        keepContracts(profile)
        endAt = max(healAt, lastFaultEnd) + options.livenessBound + options.livenessBound / 2
    }
}
