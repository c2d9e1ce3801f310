internal import RedlockCore

/// The messages for the next iteration of the loop. Keep it under a mutex.
///
/// A node's work for a write hardly depends on the number of commands in it. Callers that get their answers together continue one
/// after the other, and each would cause a write of its own. So messages gather until all of these callers have continued.
struct Inbox {
    /// How long messages gather at most. A caller may be waiting for a busy actor, or for a thread.
    static let gatheringTime = Nanoseconds.milliseconds(1)
    /// If so many messages have gathered, the last caller is expected to post one too.
    static let manyMessages = 16
    /// So many messages go out without waiting for more, so that a node works while the other callers continue.
    static let messagesPerWave = 32

    /// A wave costs one write for each node, so it grows with their number.
    private let waveSize: Int
    /// The loop has no thread any more. After this, only the posting thread drains the inbox.
    private(set) var isClosed = false
    private var messages: [Driver.Message] = []
    /// The acquires after all of ``messages``. Releases overtake them, because releases that follow each other become one script.
    private var acquires: [Driver.Message] = []
    /// Callers that were resumed together and have not continued.
    private var resumed = 0
    /// When ``take(at:into:)`` must be called; nil unless messages gather.
    private(set) var deadline: Instant?

    init(nodes: Int = 1) { waveSize = Self.messagesPerWave * nodes }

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

    /// Notes that so many callers are about to be resumed. A single caller does not start a gathering.
    mutating func expect(callers count: Int, at now: @autoclosure () -> Instant) {
        guard !isClosed, count > 1 || resumed > 0 else { return }
        if deadline == nil { deadline = now() + Self.gatheringTime }
        resumed += count
    }

    /// Notes that a caller continues. Returns whether the messages must be handled now.
    mutating func countCaller() -> Bool {
        guard resumed > 0 else { return false }
        resumed -= 1
        return resumed == 0 && (1..<Self.manyMessages).contains(count)
    }

    /// Moves the messages to `taken`, which must be empty; none while they gather.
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
