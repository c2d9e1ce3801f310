/// An observation in a live run, with its time on ``MachineClock``.
struct LiveRecord: Sendable {
    enum Content: Sendable {
        case report(ClientReport)
        /// The process is gone, so its leases no longer count.
        case clientGone
        /// A pause of the process began or ended.
        case clientPaused(Bool)
        /// An owner ID was sent to a node for the first time, in a command that is not a release.
        case attempt(ownerID: String, resource: Int)
        /// A client of a scripted run sent a command. `resource` is nil if the command names no lock.
        case command(node: Int, resource: Int?)
        /// A command was delivered after its client had closed the connection.
        case lateCommand(resource: Int, node: Int)
        /// The owner ID that a node has for a resource from now on, according to a probe.
        case key(node: Int, resource: Int, ownerID: String)
        /// A fault of the schedule began; the value is its index.
        case faultBegan(Int)
        case faultEnded(Int)
        /// Something happened to a node. For the trace only.
        case node(Int, String)
        /// A node's wall clock was set by this amount, in nanoseconds.
        case clockSet(node: Int, by: Int64)
        /// A node's clock runs at this rate, in parts per billion off true time.
        case clockRate(node: Int, Int64)
        /// How far a client's wall clock is ahead of this machine's, in nanoseconds.
        case wallClock(client: Int, skew: Int64)
        /// A node may have lost all its keys. `isSeen`: the node has a new process, so clients quarantine it.
        case keysLost(Int, isSeen: Bool)
        /// A node may have lost its fencing counters.
        case countersLost(Int)
        /// A replica at the node's address is a primary now.
        case promoted(Int)
        /// The time that a key has left, as PTTL gives it. The record has the time of the answer.
        case expiry(node: Int, resource: Int, milliseconds: Int64)
        /// A key does not expire, or expires too late.
        case strangeExpiry(node: Int, resource: Int, milliseconds: Int64)
        /// These resources were not granted often enough after the healing. `stall` is the longest stall of this
        /// machine meanwhile, in nanoseconds.
        case starved(String, stall: Int64)
        /// A client did not end after an order to stop: one of its requests got no answer.
        case unanswered
        /// A key still existed when every key had to be gone.
        case keyLeft(node: Int, resource: Int, milliseconds: Int64)
    }

    var content: Content
    var at: Int64
    var client = -1
    var epoch = 0

    init(_ content: Content, at: Int64, client: Int = -1, epoch: Int = 0) {
        self.content = content
        self.at = at
        self.client = client
        self.epoch = epoch
    }
}
