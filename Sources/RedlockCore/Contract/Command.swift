/// A command to a node, independent of the store. The transport translates the command for its store, and returns one
/// ``Answer``.
package struct Command: Hashable, Sendable {
    package enum Operation: Hashable, Sendable {
        case verb(Verb)
        /// Renew the ``Command/entry`` of an exclusive lock; see ``Standby``. Answers: `refused`, with the holder's owner
        /// ID, or `missing` if the lock may be available.
        ///
        /// Redis also answers `missing` if the entry is gone, or the lock is free for another waiter. SQL and etcd add
        /// the entry again, and refuse for that waiter.
        case keepPlace
        /// Store the value under the key, unless the stored version is equal or higher. The answer is `granted` in both
        /// cases. If `milliseconds` is nil, the key does not expire.
        indirect case write(VersionedValue, milliseconds: Int64?)
        case ask(Question)
        /// Store the text as the ``DataLossMarker``, if the node's marker still equals `insteadOf` (compare-and-swap).
        /// Answers: `granted`, `refused`.
        indirect case replaceMarker(String, insteadOf: String?)
    }

    /// Whether a Lua script is sent as its SHA-1 digest or as source code.
    package enum ScriptMode: Hashable, Sendable {
        case digest
        case source
        /// Send the script's digest if the server is known to have cached the script. Otherwise send the source. Used
        /// for acquires and releases that have no time for a NOSCRIPT error and a resend.
        case loaded
    }

    package var operation: Operation
    package var key: [UInt8]
    package var ownerID: OwnerID
    package var scriptMode: ScriptMode
    package var mode: Mode
    /// The request's wait queue entry, for an acquire or a release. If nil, the request ranks behind all waiters, and
    /// does not join the queue.
    package var entry: WaitQueue.Entry?
    /// Whether this command releases a key that another process may have set, as when an operator breaks a lock. In
    /// that case we do not know the holder's label, and the other process may still be renewing the key.
    package var isForeign = false
    /// Set if the command renews a lock with a ``MinimumHold``: the milliseconds of the verb's time that the lease
    /// needs. The remaining time only keeps the hold. A store that restarts TTLs, as etcd does, needs the difference.
    package var leaseTime: Int32?
    /// The owner ID of the ticket, if an adopter extends its key or hands it back; see ``Adoption``.
    package var ticket: OwnerID?
    /// The announcement that a leader's renewal or repair writes, or that its release withdraws.
    package var announcement: Announcement?

    package init(
        _ operation: Operation, key: [UInt8], ownerID: OwnerID, mode: Mode = .exclusive, entry: WaitQueue.Entry? = nil
    ) {
        self.entry = entry
        self.mode = mode
        self.operation = operation
        self.key = key
        self.ownerID = ownerID
        // Send the script's source, so that a NOSCRIPT error and a resend cannot delay these rare commands:
        // - A repair restores a holder's missing key. If delayed, it could set the key after the lock was released.
        // - `.release(.lock)` keeps the key for a minimum hold. If delayed, it could find the key already expired.
        // - `.release(.ticket)` may be the last command of its process.
        switch operation {
        case .verb(.repair), .verb(.release(.lock)), .verb(.release(.ticket)): scriptMode = .source
        default: scriptMode = .digest
        }
    }

    package init(asking question: Question, key: [UInt8] = []) {
        self.init(.ask(question), key: key, ownerID: OwnerID(number: 0))
    }

    package init(marker text: String, insteadOf old: String?) {
        self.init(.replaceMarker(text, insteadOf: old), key: [], ownerID: OwnerID(number: 0))
    }

    /// A write that changes nothing, to test whether a node accepts writes. It is a compare-and-set on the
    /// ``DataLossMarker``, which always fails, because no marker has the value `trial`.
    package static let trialWrite = Command(marker: "trial", insteadOf: "trial")

    /// The lock operation of this command; nil for a command that changes no lock.
    package var verb: Verb? { if case .verb(let verb) = operation { verb } else { nil } }

    package var isAcquire: Bool { if case .verb(.acquire) = operation { true } else { false } }
    package var isExtension: Bool { if case .verb(.extend) = operation { true } else { false } }
    var isRepair: Bool { if case .verb(.repair) = operation { true } else { false } }
    package var isRelease: Bool { if case .verb(.release) = operation { true } else { false } }

    /// Whether the command may set a key, which must later be released.
    package var setsKey: Bool { isAcquire || isRepair }
}

// MARK: - Keys

extension Command {
    /// The key under which a node keeps a resource's fencing counter: `{r}:fencing` for the resource `r`.
    ///
    /// In Redis Cluster, a script can only use keys from one hash slot. The braces are a hash tag: only the text
    /// between them is hashed, so the counter is in the same slot as the lock's key.
    ///
    /// No braces are added if the lock's key contains `}`, because a hash tag cannot contain `}`. If that key already
    /// has a hash tag, like `a{b}c`, the counter is still in the same slot.
    package static func counterKey(of key: [UInt8]) -> [UInt8] {
        let suffix = [UInt8](counterSuffix.utf8)
        let open = UInt8(ascii: "{")
        let close = UInt8(ascii: "}")
        return key.contains(close) ? key + suffix : [open] + key + [close] + suffix
    }

    /// The suffix of every key that holds a fencing counter.
    package static let counterSuffix = ":fencing"

    /// The key of a node's ``LowWaterMark``.
    ///
    /// All resources share one mark. If the key prefix contains a hash tag, there is a separate mark for that tag.
    package static let lowWaterMarkKey = "redlock:fencing-low-water-mark"

    /// Returns this command, adjusted for a delay of `time`. If a release keeps the key for a minimum hold, the hold is
    /// shortened by the delay, so that the key still expires when intended. Other commands are unchanged.
    func delayed(by time: Nanoseconds) -> Command {
        guard case .release(.lock(let milliseconds)) = verb else { return self }
        let left = milliseconds - time.millisecondsRoundedUp
        var command = self
        command.operation = .verb(.release(keeping: left > 0 ? .lock(milliseconds: left) : .nothing))
        return command
    }
}
