/// What a node is asked to do. A link translates it for its store, and returns one ``Answer``.
package struct Command: Hashable, Sendable {
    package enum Operation: Hashable, Sendable {
        case verb(Verb)
        /// Store the value under the key, unless that has this version or a higher one. Nil is no expiry. Answer in both cases: `granted`.
        indirect case write(VersionedValue, milliseconds: Int64?)
        case ask(Question)
        /// Store this text as the ``DataLossMarker``, if the node still has the other one. Answers: `granted`, `refused`.
        indirect case replaceMarker(String, insteadOf: String?)
    }

    /// How a script is sent: as its digest, or as its source to a node that does not know it.
    package enum ScriptMode: Hashable, Sendable {
        case digest
        case source
        /// For an acquire or a release that cannot wait to be sent again: the link sends the source unless the server has it.
        case loaded
    }

    package var operation: Operation
    package var key: [UInt8]
    package var ownerID: OwnerID
    package var scriptMode: ScriptMode
    package var mode: Mode
    /// For an acquire or a release. Nil for a request that comes after all waiters, and does not join them. A store without
    /// queues ignores it.
    package var entry: WaitQueue.Entry?
    /// For a release: whether another process may have set the key. Then the label in its value is not known, and that process
    /// may be extending it.
    package var isForeign = false

    package init(
        _ operation: Operation, key: [UInt8], ownerID: OwnerID, mode: Mode = .exclusive, entry: WaitQueue.Entry? = nil
    ) {
        self.entry = entry
        self.mode = mode
        self.operation = operation
        self.key = key
        self.ownerID = ownerID
        // A script that a node does not know is sent again as source, after what went out meanwhile. A repair must not
        // come after the release of its key, and a release that leaves something must not come after the end of its key.
        // So both are sent as source from the start. They are rare.
        switch operation {
        case .verb(.repair), .verb(.release(.lock)): scriptMode = .source
        default: scriptMode = .digest
        }
    }

    package init(asking question: Question, key: [UInt8] = []) {
        self.init(.ask(question), key: key, ownerID: OwnerID(number: 0))
    }

    package init(marker text: String, insteadOf old: String?) {
        self.init(.replaceMarker(text, insteadOf: old), key: [], ownerID: OwnerID(number: 0))
    }

    /// Nil for a command that changes no lock.
    package var verb: Verb? { if case .verb(let verb) = operation { verb } else { nil } }

    package var isAcquire: Bool { if case .verb(.acquire) = operation { true } else { false } }
    package var isExtension: Bool { if case .verb(.extend) = operation { true } else { false } }
    var isRepair: Bool { if case .verb(.repair) = operation { true } else { false } }
    package var isRelease: Bool { if case .verb(.release) = operation { true } else { false } }

    /// Whether it leaves a key behind that must be released.
    package var setsKey: Bool { isAcquire || isRepair }
}

// MARK: - Keys

extension Command {
    /// The key under which a node keeps a resource's fencing counter: `{r}:fencing` for the resource `r`.
    ///
    /// The braces are a hash tag. A server in cluster mode runs a script only if its keys are in one hash slot, which
    /// depends on the text between the first `{` and the next `}`. A key that contains `}` gets no braces: either it
    /// has a hash tag of its own, as `a{b}c`, and the suffix alone keeps the hash slot; or no tag can stand for it.
    package static func counterKey(of key: [UInt8]) -> [UInt8] {
        let suffix = [UInt8](counterSuffix.utf8)
        let open = UInt8(ascii: "{")
        let close = UInt8(ascii: "}")
        return key.contains(close) ? key + suffix : [open] + key + [close] + suffix
    }

    /// The suffix of every key that holds a fencing counter.
    package static let counterSuffix = ":fencing"

    /// The key of a node's low-water mark: at least as high as every fencing counter that was deleted on the node.
    ///
    /// All resources share it, except that a key prefix with a hash tag has a mark of its own.
    package static let lowWaterMarkKey = "redlock:fencing-low-water-mark"

    /// A release as it is sent after this time: what it leaves must not stay for longer because of the delay.
    func delayed(by time: Nanoseconds) -> Command {
        guard case .release(.lock(let milliseconds)) = verb else { return self }
        let left = milliseconds - time.millisecondsRoundedUp
        var command = self
        command.operation = .verb(.release(keeping: left > 0 ? .lock(milliseconds: left) : .nothing))
        return command
    }
}
