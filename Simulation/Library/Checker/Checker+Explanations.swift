import RedlockCore

// The failures that a broken assumption explains.
//
// A node that sets or extends a key promises to keep it for the TTL less the drift, on the holder's clock. A key that is gone
// before that is *short*. A lease rests on a quorum of such promises, so a lost key or a wrong clock can harm it only by a short key.

extension Checker {
    /// The broken assumption that can explain a failure of this oracle now, for any lease; nil if there is none.
    ///
    /// - Parameter isCounterLost: Whether lost fencing counters explain this failure. This depends on the tokens, and not
    ///   on the time.
    func violatedAssumption(for oracle: Oracle, isCounterLost: Bool = false) -> Breach? {
        findings.breaches.first {
            $0.assumption.canExplain(oracle)
                && ($0.assumption == .fencingCounters ? isCounterLost : isInForce($0, since: now))
        }
    }

    /// The broken assumption that explains a failure between two leases, because it has touched one of them.
    func violatedAssumption(for oracle: Oracle, between one: Int, _ other: Int, isCounterLost: Bool = false) -> Breach?
    {
        guard showsKeys(of: one), showsKeys(of: other) else {
            return violatedAssumption(for: oracle, isCounterLost: isCounterLost)
        }
        return findings.breaches.first { breach in
            guard breach.assumption.canExplain(oracle) else { return false }
            switch breach.assumption {
            case .fencingCounters: return isCounterLost
            case .oneNodeList: return true
            case .promptWrites: return writes.delays[one] != nil
            case .reclaim: return holders.all[one].isExposed || holders.all[other].isExposed
            case .memory, .record, .clockSteps, .clockRates, .bootClocks:
                return [one, other].contains {
                    holders.all[$0].touchedBy == breach.assumption || !shortKeys(of: $0, by: breach, at: now).isEmpty
                }
            }
        }
    }

    /// The broken assumption that explains why a lease has no margin. Short keys must make the difference.
    func violatedAssumption(forMarginOf index: Int, without gone: NodeSet, at moment: Int64) -> Breach? {
        guard showsKeys(of: index), !hasOtherLists else { return violatedAssumption(for: .quorumMargin) }
        let causes = findings.breaches.map { (breach: $0, nodes: shortKeys(of: index, by: $0, at: moment)) }
        let unexplained = causes.reduce(gone) { $0.subtracting($1.nodes) }
        guard clients[holders.all[index].client].margin(without: unexplained) > 0 else { return nil }
        return causes.first { !$0.nodes.isEmpty }?.breach
    }

    // MARK: Short keys

    /// Whether the history shows what becomes of each key of the lease.
    func showsKeys(of index: Int) -> Bool {
        evidence == .everything && holders.all[index].attempt >= 0 && isPlain(holders.all[index].resource)
    }

    private var hasOtherLists: Bool { findings.breaches.contains { $0.assumption == .oneNodeList } }

    /// Records that a node has set or extended the key of an attempt by this command.
    mutating func recordKeyDeadline(_ operation: Command.Operation, of attempt: Int, on node: Int) {
        let ttl: Nanoseconds
        switch operation {
        case .verb(.acquire(let time, _)), .verb(.extend(let time)), .verb(.repair(let time)): ttl = .milliseconds(time)
        case .verb(.raise), .verb(.release), .requestHandOver, .write, .ask, .replaceRecord: return
        }
        let client = attempts[attempt].client
        let index = attempt * options.nodes + node
        keyDeadlines[index] = max(
            keyDeadlines[index], clientTime(client) + (ttl - clients[client].rules.drift(of: ttl)))
        attempts[attempt].forgottenOn.remove(node)
    }

    /// The nodes on which the key of a lease is short.
    func shortKeys(of index: Int, at moment: Int64) -> NodeSet {
        let number = holders.all[index].attempt
        let attempt = attempts[Int(number)]
        let time = instant(moment, client: attempt.client)
        return attempt.setOn.union(attempt.forgottenOn).subtracting(attempt.releasedOn).filter {
            time < keyDeadlines[Int(number) * options.nodes + $0]
                && !nodes[$0].has(number, resource: attempt.resource, at: moment)
        }
    }

    /// The same, if this breach can be the cause.
    private func shortKeys(of index: Int, by breach: Breach, at moment: Int64) -> NodeSet {
        guard isInForce(breach, since: now) else { return NodeSet() }
        let attempt = attempts[Int(holders.all[index].attempt)]
        let short = shortKeys(of: index, at: moment)
        return switch breach.assumption {
        // The quarantine has to cover a restart, whatever else goes wrong.
        case .memory, .clockSteps: short.subtracting(attempt.forgottenOn)
        case .reclaim: holders.all[index].isExposed ? short.intersection(attempt.forgottenOn) : NodeSet()
        case .record, .clockRates, .bootClocks: short
        case .promptWrites, .fencingCounters, .oneNodeList: NodeSet()
        }
    }

    /// Marks a lease that has a short key. Must be called before the key is set again, and at the end of the lease.
    mutating func markIfTouched(_ index: Int, at moment: Int64) {
        markIfExposed(index, at: moment)
        guard !findings.breaches.isEmpty, holders.all[index].touchedBy == nil, showsKeys(of: index) else { return }
        let cause = findings.breaches.first { !shortKeys(of: index, by: $0, at: moment).isEmpty }
        holders.all[index].touchedBy = cause?.assumption
    }

    /// Counts a grant as within the assumptions if no breach has touched it. Called when its lease or the run ends.
    mutating func countGrant(_ index: Int) {
        guard !holders.all[index].isCounted else { return }
        holders.all[index].isCounted = true
        let hold = holders.all[index]
        let isTouched =
            showsKeys(of: index)
            ? hold.touchedBy != nil || hasOtherLists
            : findings.breaches.contains {
                $0.assumption.canExplain(.overlap) && isInForce($0, since: hold.grantedAt)
            }
        if !isTouched { findings.grantsWithinAssumptions += 1 }
    }

    // MARK: Time

    /// How long the effects of a broken assumption can last: one hold, three TTLs and a second.
    private var breachEffectLength: Int64 {
        options.hold + 3 * longestTTL + SimulationOptions.milliseconds(1_000)
    }

    /// Whether the effects of a broken assumption can last until a moment, or were in force since then.
    private func isInForce(_ breach: Breach, since moment: Int64) -> Bool {
        switch breach.assumption {
        case .oneNodeList: true
        // A lost counter can explain the failure of a token, and of nothing else: see `isLost`.
        case .fencingCounters: false
        case .clockRates where !clockRatesAgree: true
        case .bootClocks where clients.contains { $0.wall.isStopped }: true
        case .memory, .record, .clockSteps, .clockRates, .promptWrites, .reclaim, .bootClocks:
            moment - breach.latest <= breachEffectLength
        }
    }
}
