import RedlockCore

/// One simulated TCP connection between a client and a node: an ordered message queue for each direction.
struct Connection: Sendable {

    enum ToNode: Sendable {
        /// The dial and the handshake. The node answers only if its process runs.
        case hello
        case command(Command, attempt: Int32)
        case subscribe(Bool, Subscription)
        /// The client has closed its end.
        case close
    }

    struct Subscription: Hashable, Sendable {
        let resource: Int
        let topic: Channel.Topic
    }

    struct Reply: Sendable {
        var answer: Answer
        /// What it answers; nil for another command.
        var verb: Verb?

        /// Whether it says that an attempt has the key.
        var isGrant: Bool {
            switch (verb, answer) {
            case (.acquire, .granted), (.raise, .granted), (_, .tooLow): true
            default: false
            }
        }
    }

    enum ToClient: Sendable {
        /// The connection is accepted; with the node's answer to the handshake.
        indirect case connected(Handshake)
        case reply(Reply)
        indirect case push(Push)
        case closed(String)
    }

    /// One direction: the messages under way, and the reason of a delay.
    struct Lane<Message: Sendable>: Sendable {
        /// Not a tuple, because Swift copies and destroys those by generic code here.
        struct Packet: Sendable {
            var arrival: Int64
            var message: Message
        }

        var messages = Deque<Packet>()
        /// The latest arrival so far. No message overtakes an earlier one.
        var lastArrival: Int64 = 0
        /// Whether an event is scheduled for the oldest message.
        var isScheduled = false
        /// Since when the network drops the oldest message. The sender tries again at growing intervals.
        var blockedSince: Int64 = -1

        mutating func append(_ message: Message, arrival: Int64) {
            lastArrival = max(lastArrival, arrival)
            messages.append(Packet(arrival: lastArrival, message: message))
        }

        /// When the oldest message arrives; nil if there is none.
        var nextArrival: Int64? { messages.first?.arrival }

        /// Notes that the network drops the oldest message, if it is not known yet.
        mutating func block(at time: Int64) {
            if blockedSince < 0 { blockedSince = time }
        }
    }

    /// Distinguishes the uses of a place in the table.
    var generation: UInt32 = 0
    var isInUse = false
    var client = 0
    var node = 0
    /// The node's number in the client's own list.
    var nodeOfClient = 0
    /// The ID that the client's engine uses.
    var id = ConnectionID(number: 0)
    /// The number of restarts of the node when it accepted the connection; nil until then.
    var incarnation: UInt32?
    /// The node's data-loss marker and its count of evictions, as read by the last handshake or probe on this
    /// connection.
    var marker: String?
    var evictions: Int64?
    /// The answer to the dial, once the client has it.
    var handshake: Handshake?
    var subscriptions: Set<Subscription> = []
    var isClosedByClient = false
    var isClosedByNode = false
    /// The number of the connection within the run. A key remembers the connection that set it.
    var serial: UInt32 = 0
    /// The transaction that is under way on a SQL server or an etcd, and how many of its commands are left.
    var transaction: (commitsAt: Int64, commands: Int)?
    var toNode = Lane<ToNode>()
    var toClient = Lane<ToClient>()

    /// The error of a dial when the machine is up and the process is not.
    static var refusal: String { "connection refused" }
    /// The error of a connection that the node does not know.
    static var reset: String { "connection reset by peer" }
}

/// The link between one client and one node, for all their connections.
struct Link: Sendable {
    /// The connection that the client uses now; -1 for none.
    var connection = -1
    /// The current connection for subscriptions; -1 for none.
    var listener = -1
    /// All connections that the client has open, including its dials.
    var open: [Int] = []
    /// The shortest delay, one way, in nanoseconds.
    var delay: Int64
    /// How many partitions block each direction.
    var blocksToNode = 0
    var blocksToClient = 0
    /// How many faults make new connections fail.
    var blocksDials = 0
    /// The largest delay that faults add, summed over the faults; and likewise the loss, of 1000 messages.
    var extraDelay: Int64 = 0
    var loss: Int64 = 0

    mutating func forget(_ index: Int) {
        open.removeAll { $0 == index }
        if connection == index { connection = -1 }
        if listener == index { listener = -1 }
    }
}

/// The times at which TCP sends again after a loss.
enum Retransmission {
    /// Linux' shortest time-out. It doubles with every try.
    static let first = SimulationOptions.milliseconds(200)
    /// Linux continues up to two minutes, but the library closes a silent connection long before.
    static let last = SimulationOptions.milliseconds(25_600)

    /// The first try at or after `time`, for bytes first sent at `start`.
    static func next(after start: Int64, notBefore time: Int64) -> Int64 {
        var attempt = start
        var pause = first
        while attempt < time {
            attempt += pause
            pause = min(pause * 2, last)
        }
        return attempt
    }
}
