/// Redlock: a lock over N independent nodes. The source is "Distributed locks with Redis" in the Redis documentation.
///
/// One server that grants a lock can fail, and take the lock with it. So a client asks all nodes, and holds the lock if
/// more than half of them granted it. Any two such majorities share a node, and a node has one owner for a key. That is
/// mutual exclusion.
///
/// 1. **Acquire** (Acquire.swift). Note the time, and send `SET key ownerID NX PX ttl` to all nodes at once. The owner
///    ID is random, and new for each attempt. Acquire.swift decides, and LockSession+Acquire.swift sends.
/// 2. **Quorum** (Quorum.swift). Decide as soon as more than half have granted, or no longer can. A slow minority costs
///    no time.
/// 3. **Validity** (Validity.swift). The lease ends one TTL after the time of step 1, less an allowance for clock
///    drift. If that end has already passed, the attempt has failed.
/// 4. **Release** (Release.swift). After a failed attempt, and at the end of a lease, delete the key on every node that
///    was asked, if it still has our owner ID.
/// 5. **Renew** (Renew.swift). While the lease is valid, raise the expiry on a quorum. Steps 2 and 3 apply again. If
///    that fails, the holder is told before the validity ends.
///
/// A holder that is paused can outlive any lease. **Fencing** (Fencing.swift) gives each lease a higher number than the
/// last, so the protected resource can refuse a former holder's write.
///
/// ``LockMachine`` takes one lock through these steps: events go in, and actions come out. A ``Context`` supplies the
/// time, random numbers and the settings (``Policy``). A ``Tally`` has the votes of one round, as sets of nodes.
///
/// The other folders add to this algorithm, and none of them grants a lock:
///
/// - Sessions: ``LockSession`` feeds the machine, and carries out its actions. Votes on an earlier attempt do not reach
///   the machine. Semaphores and the minimum hold time are here too.
/// - Nodes: the connections. The subfolder Trust decides which votes count. A node that may have lost locks is in
///   *quarantine*: it grants nothing until those leases have ended. Holders *reclaim* their keys meanwhile.
/// - Lease: how a holder keeps its keys, and learns early that it is losing them.
/// - Queueing: when the next attempt begins.
/// - Following: who leads, for clients that only read the lock.
/// - Contract: the commands and answers that every transport implements.
/// - Engine: the entry point, which routes calls, answers and timers to the sessions and the nodes.
/// - Configuration and Support: settings and limits; time types and containers.
///
/// This type holds the formulas. Each is in the file of the step that uses it.
package enum Rules {}
