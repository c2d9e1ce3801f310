import RedlockCore

// Fencing tokens must rise from grant to grant.

/// State for the fencing tokens.
struct FencingRecords: Sendable {
    /// A grant with a token.
    struct Grant: Sendable {
        let hold: Int
        let token: Int64
        let grantedAt: Int64
        /// When its attempt began.
        let began: Int64
        /// The lowest token that its client can have proposed, according to the client's wall clock; zero if the
        /// history does not show the clock.
        let leastProposal: Int64
        /// Whether a node has lost the token since the attempt began. Then a quorum may not know it.
        var isLost = false
    }

    /// The grants of each resource, oldest first.
    private(set) var grants: [[Grant]]
    /// The latest loss of each resource's counter: when, on which node, and the highest token that was ever lost.
    private var losses: [(at: Int64, node: Int, upTo: Int64)]

    init(resources: Int) {
        grants = Array(repeating: [], count: resources)
        losses = Array(repeating: (-Clock.never, 0, 0), count: resources)
    }

    /// The highest granted token that a node has lost; nil if there is none.
    var highestLostToken: Int64? { grants.lazy.joined().filter(\.isLost).map(\.token).max() }

    /// The node that lost the counter of the resource last.
    func nodeThatLastLostCounter(of resource: Int) -> Int { losses[resource].node }

    func grant(of hold: Int, on resource: Int) -> Grant? { grants[resource].last { $0.hold == hold } }

    /// Records that a node no longer knows any token of the resource up to this one.
    mutating func recordLoss(upTo token: Int64, of resource: Int, on node: Int, at time: Int64) {
        losses[resource] = (time, node, max(losses[resource].upTo, token))
        for index in grants[resource].indices where grants[resource][index].token <= token {
            grants[resource][index].isLost = true
        }
    }

    /// Adds a grant. Returns true if a node lost its token while the attempt was under way.
    mutating func add(_ grant: Grant, on resource: Int) -> Bool {
        var grant = grant
        let loss = losses[resource]
        grant.isLost = grant.began <= loss.at && grant.token <= loss.upTo
        grants[resource].append(grant)
        return grant.isLost
    }
}

extension Checker {
    /// A number of raises that no run reaches.
    static let longestChain: Int64 = 1 << 20

    /// When the attempt of a lease began, or its request if the attempt is not known.
    func beganAt(_ index: Int) -> Int64 {
        let hold = holders.all[index]
        guard hold.attempt >= 0 else { return callers[hold.caller].askedAt }
        let start = attempts[Int(hold.attempt)].start
        return evidence == .everything ? start : max(callers[hold.caller].askedAt, start - Self.recordDelay)
    }

    /// Compares a new grant's token with all earlier tokens of the same resource.
    ///
    /// The token must always be higher than those that were granted before this attempt began, whatever clocks and keys
    /// do. It must also be higher than those granted since then, as long as no two clients hold the lock at once.
    mutating func checkFencing(_ index: Int, on resource: Int) {
        let hold = holders.all[index]
        guard let token = hold.fencingToken else {
            guard hold.client < options.fencedClients else { return }
            return violate(.answers, message: "\(client: hold.client) asked for a fencing token and was granted none")
        }
        countCheck(.fencingRange)
        if token > Limits.fencingProposal + Self.longestChain {
            violate(
                .fencingRange,
                message:
                    "\(name(ofHold: index)) was granted the token \(token), which is higher than any clock or counter")
        }
        let began = beganAt(index)
        let proposal = min(callers[hold.caller].request.wall?.microseconds ?? 0, Limits.fencingProposal)
        let grant = FencingRecords.Grant(
            hold: index, token: token, grantedAt: hold.grantedAt, began: began, leastProposal: proposal)
        // The token must be above the highest one that no node has lost, and above every proposal of the client's clock.
        var least = proposal
        var highestLost: Int64 = -1
        for earlier in fencing.grants[resource] {
            let isOrdered = earlier.grantedAt <= began || earlier.token == token
            countCheck(isOrdered ? .fencingOrder : .fencingOvertaken)
            if earlier.isLost {
                highestLost = max(highestLost, earlier.token)
            } else if isOrdered {
                least = max(least, earlier.token + 1)
            }
            guard earlier.token >= token else { continue }
            let oracle = isOrdered ? Oracle.fencingOrder : .fencingOvertaken
            let isCounterLost = lostCounterExplains(grant, after: earlier)
            violate(
                oracle,
                violatedAssumption: violatedAssumption(
                    for: oracle, between: earlier.hold, index, isCounterLost: isCounterLost),
                message: lossStory(of: earlier, on: resource)
                    + "\(name(ofHold: index)) asked at \(seconds(began)) and was granted the token \(token); "
                    + "\(name(ofHold: earlier.hold)) had been granted \(earlier.token) at "
                    + seconds(earlier.grantedAt))
        }
        findings.fencedGrants += 1
        if violatedAssumption(for: .fencingOrder, isCounterLost: highestLost >= least) == nil {
            findings.fencedGrantsWithinAssumptions += 1
        }
        if fencing.add(grant, on: resource) {
            checkLostCounters()
        }
    }

    /// Whether lost counters can explain that a grant's token is not above that of an earlier grant.
    ///
    /// A node must have lost the earlier token: otherwise a node of every quorum knows it. And the client's clock must
    /// have been behind it, because a client proposes at least what its clock reads. A higher token that was granted
    /// since and is not lost ends this explanation, because the later grant must be above that one too.
    func lostCounterExplains(_ grant: FencingRecords.Grant, after earlier: FencingRecords.Grant) -> Bool {
        earlier.isLost && grant.token <= earlier.token && grant.leastProposal <= earlier.token
    }
}
