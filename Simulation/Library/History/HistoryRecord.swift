package import RedlockCore

/// One event in the history of a run, with its true time: a caller's request or result, a message on the wire, or a
/// change to a node, a clock or a process.
///
/// Simulated and live runs write the same kinds of records, but a live run writes only the events that it can observe.
/// The ``Checker`` reads nothing else. Grants are numbered from zero in the order of the history. Owner IDs are
/// numbered in the order of their first appearance, and an *attempt* is the number of an owner ID. Callers are numbered
/// like the workers in ``SimulationOptions``.
package struct HistoryRecord: Sendable {
    /// Nanoseconds of true time since the start of the run.
    package var at: Int64
    package var what: What

    /// The reason of `clientEnded` for a process that was killed.
    package static let crashed = "crashed"

    package init(_ what: What, at: Int64) {
        self.what = what
        self.at = at
    }

    /// The large cases are on the heap, because each message makes several records, and each is copied.
    package enum What: Sendable {
        // MARK: Requests and answers of callers

        indirect case asked(caller: Int, Request)
        /// `attempt` is -1 if the wire does not show whose owner ID it is. `validUntil` is on the client's clock.
        /// `attempts` is the number that the caller got with its answer.
        case granted(
            caller: Int, resource: Int, attempt: Int32, validUntil: Instant, fencingToken: Int64?, attempts: Int)
        /// `wasOutvoted`: because of other clients. `isFailure`: no quorum could decide.
        case refused(caller: Int, attempts: Int, wasOutvoted: Bool = false, isFailure: Bool = false)
        /// `validUntil` is the end of validity after the extension, on the client's clock.
        case extended(caller: Int, validUntil: Instant)
        /// `isByNodes`: no quorum confirmed the lease.
        case notExtended(caller: Int, isByNodes: Bool)
        /// The caller waits for one more extension, or for one less.
        case extensionAsked(caller: Int)
        case extensionAnswered(caller: Int)
        case lost(caller: Int, byMaximumHold: Bool, validUntil: Instant)
        /// Time may have passed that the client's clock did not count. Until an extension, the lease is valid until
        /// then.
        case validityReduced(caller: Int, validUntil: Instant)
        /// The caller releases the lease, and no longer relies on it.
        case releasing(caller: Int)
        case released(caller: Int)
        case work(caller: Int, WorkStep)
        /// An event said how long the caller waited for its lock, or held it.
        case toldOfWait(caller: Int, Nanoseconds)
        case toldOfHold(caller: Int, Nanoseconds)
        /// The caller checked its lease, and found it invalid.
        case foundInvalid(grant: Int)
        /// The caller got the information that its process did not run for at least this time, in nanoseconds.
        case toldOfPause(client: Int, Int64)
        /// The client reported that a node's clock has gained, or that a key was gone early.
        case suspected(client: Int, node: Int)
        /// A refusal said that the node grants no new lock until this true time, because it may have lost data.
        case toldOfQuarantine(client: Int, node: Int, until: Int64)
        /// The client's follower has a new result. `attempt` is that of the leader, or -1.
        indirect case toldOfLeader(client: Int, resource: Int, Leadership, attempt: Int32)

        // MARK: Messages on the wire

        /// An owner ID was sent for the first time.
        case attempt(client: Int, names: [Int], mode: Mode, ttl: Int64)
        case sent(Command.Operation, attempt: Int32, client: Int, node: Int)
        /// A `keys` record follows for each resource of the command.
        case executed(Execution)
        /// A former primary executed a command, which the node's present primary knows nothing of.
        case executedByDeposed(Execution)
        /// A node answered a client's handshake or probe.
        indirect case identified(node: Int, to: Int, ServerInfo, isDial: Bool = false)
        /// Replies reached the client.
        case replied(client: Int, node: Int, count: Int)
        /// A node's handshake reached the client. `connection` is zero for a probe on the existing connection.
        indirect case met(client: Int, node: Int, Handshake, connection: UInt32)
        /// The client's connection ended, or the client closed it.
        case connectionEnded(client: Int, node: Int)

        // MARK: Changes of the run

        /// The keys of a resource on a node from now on: one for each holder. Without a cause, they changed by a
        /// holder's command or by expiry.
        case keys(node: Int, resource: Int, [Key], lostBy: Cause?)
        /// The progress of a job's run from now on, according to the job's record on a node. `isLoss`: no command
        /// caused the change.
        case runRecord(node: Int, resource: Int, run: Int64, RunProgress, isLoss: Bool)
        /// In a live run: the node's keys are those of the last `keys` records. They were read between `since` and now.
        case probed(node: Int, since: Int64)
        case nodeStopped(Int)
        /// A process serves at the node's address from now on.
        case nodeServes(Int)
        /// The connections that the node has lead to a server that is no longer at its address.
        case nodeDeposed(Int)
        case nodePaused(Int, Bool)
        case nodeIsReplica(Int, Bool)
        /// The node may have lost any of its data.
        case dataLost(node: Int, Cause)
        /// The node has evicted a key, which only clients that may read its count of evictions can see.
        case evicted(node: Int)
        /// The node's wall clock from now on. `step` is the amount by which it was set, in nanoseconds.
        indirect case nodeClock(Int, Clock, step: Int64)
        /// A node lost the fencing counter of a resource. Nil: its value may be any token that was granted so far.
        case counterLost(node: Int, resource: Int, Int64?)
        /// A client's process begins. `clock` is the clock that it uses, `wall` its wall clock.
        indirect case clientBegan(Int, clock: Clock, wall: Clock)
        case clientEnded(Int, String)
        indirect case clientClock(Int, clock: Clock, wall: Clock)
        case clientPaused(Int, Bool)
        /// The engine of a client acts for the first time since its clocks were changed; and the end of this turn.
        /// `last` is the reading of its clock when it acted last; nil if it never did.
        case turnBegan(Int, last: Instant?)
        case turnEnded(Int)
        case clientShutsDown(Int)
        /// A fault of the schedule, by its index.
        case faultBegan(Int)
        case faultEnded(Int)
        /// No fault begins from now on.
        case healed
        /// The run itself has found a failure, such as an answer for which no caller waits.
        case failure(Oracle, String)

        // MARK: The protected resource

        /// A write leaves its process. `plannedAt` is when it was due to leave after the check. `isHeldUp`: the network
        /// delays it for longer than a lease.
        case writeSent(grant: Int, plannedAt: Int64, isHeldUp: Bool)
        case writeArrived(grant: Int, checkedAt: Int64, isAccepted: Bool)

        /// Whether it is about a single command or reply.
        var isTraffic: Bool {
            switch self {
            case .sent, .executed, .executedByDeposed, .identified, .replied, .keys, .met(_, _, _, connection: 0): true
            default: false
            }
        }
    }

    /// A command that a node has executed.
    package struct Execution: Sendable {
        let operation: Command.Operation
        var effect = Effect.none
        let isGranted: Bool
        /// -1 for a command without an owner ID.
        let attempt: Int32
        let client: Int
        let node: Int
        /// A number that no other connection has.
        var connection: UInt32 = 0

        var isAcquire: Bool { if case .verb(.acquire) = operation { true } else { false } }
        var isRepair: Bool { if case .verb(.repair) = operation { true } else { false } }

        /// Nil unless it sets or renews a key.
        var ttl: Nanoseconds? {
            switch operation {
            case .verb(.acquire(let time, _)), .verb(.extend(let time)), .verb(.repair(let time)): .milliseconds(time)
            default: nil
            }
        }
    }

    /// How far a run of a job has come.
    package enum RunProgress: Comparable, Sendable {
        case attempts(Int)
        case succeeded
    }

    /// A step of a job, or of work that has a minimum hold.
    package enum WorkStep: Sendable {
        case began
        case beganRun(Int64)
        /// The caller has learnt, while its lease was valid, that a quorum has its success.
        case storedSuccess(run: Int64)
    }

    /// A caller's request. `deadline` is on the client's clock. `wall` is the reading of the client's wall clock, if
    /// the caller wants a fencing token.
    package struct Request: Hashable, Sendable {
        package var resource: Int
        package var deadline: Instant
        package var maximumHold: Nanoseconds?
        package var maximumAttempts: Int?
        package var minimumHold: Nanoseconds?
        package var mode = Mode.exclusive
        /// The resources that are locked together, as bits; zero for a resource that is always locked alone.
        package var names: UInt32 = 0
        package var wall: WallClockReading?
        /// Whether its lease is renewed automatically.
        package var renews = false
        /// The nanoseconds between the arrival of the request and this call, in which its client was paused or busy.
        package var delay: Int64 = 0

        package init(
            resource: Int, deadline: Instant = .distantFuture, maximumHold: Nanoseconds? = nil,
            maximumAttempts: Int? = nil, minimumHold: Nanoseconds? = nil, mode: Mode = .exclusive, names: UInt32 = 0,
            wall: WallClockReading? = nil, renews: Bool = false, delay: Int64 = 0
        ) {
            self.resource = resource
            self.deadline = deadline
            self.maximumHold = maximumHold
            self.maximumAttempts = maximumAttempts
            self.minimumHold = minimumHold
            self.mode = mode
            self.names = names
            self.wall = wall
            self.renews = renews
            self.delay = delay
        }

        /// For messages.
        var lock: String { "lock \(Format.letter(resource))" }

        /// Whether the two compete for a lock or for permits.
        func conflicts(with other: Request) -> Bool {
            resource == other.resource && (mode != .shared || other.mode != .shared)
                && (names == 0 || names & other.names != 0)
        }
    }

    /// The key of a resource on a node.
    package struct Key: Hashable, Sendable {
        /// The attempt whose owner ID it is.
        package var attempt: Int32
        /// In milliseconds on the node's wall clock; the key is gone when the clock reads more. ``unknown`` if it was
        /// not read.
        package var expiresAt: Int64

        package static let unknown = Int64.max

        package init(attempt: Int32, expiresAt: Int64) {
            self.attempt = attempt
            self.expiresAt = expiresAt
        }
    }

    /// The effect of a command on a key.
    package enum Effect: Hashable, Sendable {
        case none
        case set(over: Int32?)
        /// An extension created the key.
        case created
        case raised(of: Int32)
        case counterRaised(owner: Int32?)
        case deleted(of: Int32)
        /// A release left the lock in the key.
        case left
        /// The keys of some, but not all, of several resources were set.
        case partlySet
        /// An extension, or a raise of the fencing counter, did not find its key.
        case missing
        case errorReply
    }

    /// How a node has lost data.
    package enum Cause: Sendable {
        /// The server was restarted, replaced or flushed, or has evicted keys. Clients can see that.
        case restart
        /// The key was deleted or set back on a running server. No client can see that.
        case unseen
    }
}
