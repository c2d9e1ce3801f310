/// The pending events of a simulation, ordered by time. Events with the same time keep the order in which they were
/// added.
struct EventQueue: Sendable {
    enum Kind: UInt8, Sendable {
        /// Bytes arrive at a node; a connection and its generation.
        case toNode
        /// Bytes arrive at a client; a connection and its generation.
        case toClient
        /// A client's timer; a client and the timer's number.
        case timer
        /// A worker takes its next step; a worker and the step's number.
        case work
        /// A worker's write leaves the process. The worker checked its lease shortly before.
        case write
        /// A write reaches the protected resource.
        case writeArrival
        /// A request is cancelled because the worker does not want to wait any longer; a worker and the request's
        /// number.
        case cancel
        /// A monitor of the checker has planned a check; a lease or an attempt.
        case check
        case faultBegin
        case faultEnd
        /// A node's clock jumps forward and back.
        case strobe
        /// A step of a scenario's script.
        case script
        /// The fault phase is over.
        case heal
        case end
        /// The wall clock of a client's virtual machine is corrected after a stop.
        case wallClockCorrected
        /// A client's process is replaced by one with the next lists of nodes.
        case nextLists
        /// A short-lived process ends, and another begins.
        case lifetimeOver
        /// A leader renews its new lease; a worker and the request's number.
        case announce
    }

    struct Item: Sendable {
        var time: Int64
        var sequence: UInt32
        var kind: Kind
        var subject: Int32
        var number: UInt32

        @inline(__always)
        func precedes(_ other: Item) -> Bool {
            time != other.time ? time < other.time : sequence < other.sequence
        }
    }

    /// A heap in which every item has four children. It is half as deep as a binary heap.
    private var heap: [Item] = []
    private var sequence: UInt32 = 0

    init() {
        heap.reserveCapacity(256)
    }

    /// The time of the next item; the end of time if there is none.
    @inline(__always)
    var nextTime: Int64 { heap.first?.time ?? .max }

    @inline(__always)
    mutating func add(_ kind: Kind, subject: Int, number: UInt32 = 0, at time: Int64) {
        let item = Item(
            time: time, sequence: sequence, kind: kind, subject: Int32(truncatingIfNeeded: subject), number: number)
        sequence += 1
        var index = heap.count
        heap.append(item)
        while index > 0 {
            let parent = (index - 1) / 4
            guard item.precedes(heap[parent]) else { break }
            heap[index] = heap[parent]
            index = parent
        }
        heap[index] = item
    }

    mutating func popFirst() -> Item? {
        guard let first = heap.first else { return nil }
        let last = heap.removeLast()
        let count = heap.count
        guard count > 0 else { return first }
        var index = 0
        while true {
            let child = 4 * index + 1
            guard child < count else { break }
            var least = child
            var next = child + 1
            let end = min(child + 4, count)
            while next < end {
                if heap[next].precedes(heap[least]) { least = next }
                next += 1
            }
            guard heap[least].precedes(last) else { break }
            heap[index] = heap[least]
            index = least
        }
        heap[index] = last
        return first
    }
}
