internal import RedlockCore

/// The queue of messages for the next iteration of the event loop. Access must be protected by a mutex.
///
/// The inbox batches messages, because one socket write with many commands costs a node little more than a write with
/// one command. When the driver resumes several tasks together, they post their next messages one after the other, and
/// each message would cause a separate write. So the inbox holds messages back until all of these tasks have run.
struct Inbox {
    /// With at least this many messages, the inbox waits for the last resumed task to post its message. A smaller
    /// batch is sent as soon as that task starts running.
    static let manyMessages = 16
    /// The size of a full batch, per node: with 3 nodes, a batch is full at 96 messages. A batch costs one socket write
    /// per node, so more nodes need larger batches.
    static let messagesPerWave = 32

    /// The number of messages in a full batch. A full batch is never held back, so that the nodes do not sit idle.
    private let waveSize: Int
    /// The maximum time that the inbox holds messages back for resumed tasks.
    private let gatheringTime: Nanoseconds
    /// Whether the event loop has stopped. From then on, the thread that posts a message also drains the inbox.
    private(set) var isClosed = false
    private var messages: [Driver.Message] = []
    /// The acquire messages, which are handled after ``messages``. This order keeps releases together, so that they can
    /// be sent as one script call.
    private var acquires: [Driver.Message] = []
    /// The number of callers that were resumed together and have not run yet.
    private var resumed = 0
    /// The time by which ``take(at:into:)`` must be called; nil if messages are not being held back.
    private(set) var deadline: Instant?

    init(nodes: Int, gatheringTime: Nanoseconds) {
        waveSize = Self.messagesPerWave * nodes
        self.gatheringTime = gatheringTime
    }

    private var count: Int { messages.count + acquires.count }

    /// Adds a message. Returns whether the messages must be handled now.
    mutating func add(_ message: consuming Driver.Message) -> Bool {
        if message.isAcquire {
            acquires.append(message)
        } else {
            if !message.isRelease { appendAcquires() }
            messages.append(message)
        }
        return resumed == 0 || count == waveSize
    }

    /// Records that `count` callers are about to be resumed. If several are expected, the inbox holds messages back
    /// until they have run.
    mutating func expect(callers count: Int, at now: @autoclosure () -> Instant) {
        guard !isClosed, gatheringTime > .zero, count > 1 || resumed > 0 else { return }
        if deadline == nil { deadline = now() + gatheringTime }
        resumed += count
    }

    /// Records that a resumed caller is running again. Returns whether the messages must be handled now.
    mutating func countCaller() -> Bool {
        guard resumed > 0 else { return false }
        resumed -= 1
        return resumed == 0 && (1..<Self.manyMessages).contains(count)
    }

    /// Moves all messages to `taken`, which must be empty. Moves nothing while messages are being held back.
    mutating func take(at now: @autoclosure () -> Instant, into taken: inout [Driver.Message]) {
        if resumed > 0, let deadline, now() < deadline {
            guard count >= waveSize else { return }
        } else {
            resumed = 0
            deadline = nil
        }
        appendAcquires()
        swap(&taken, &messages)
    }

    private mutating func appendAcquires() {
        guard !messages.isEmpty else { return swap(&messages, &acquires) }
        messages += acquires
        acquires.empty()
    }

    mutating func close() {
        isClosed = true
        resumed = 0
        deadline = nil
    }
}
