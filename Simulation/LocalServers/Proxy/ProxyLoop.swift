internal import CRedlockLinux
internal import RedlockIO
internal import RedlockPlatform

/// One-time actions on the connections of some links (network paths), such as a reset or a cut.
struct ProxyOrders {
    struct Cut {
        /// What the client still gets.
        var bytesLeft: Int
        var isReset: Bool
    }

    var resets: Set<Int> = []
    var renewals: Set<Int> = []
    var cuts: [Int: Cut] = [:]
}

/// The connections of one client's proxy, and one pass of serving them.
struct ProxyLoop {
    /// The most bytes that one direction of a connection buffers. The sender then has to wait, as with TCP's window.
    static let maximumHeld = 1 << 20
    /// The time until TCP sends again, in nanoseconds. It doubles with each retransmission, up to `lastRetransmission`.
    private static let firstRetransmission: Int64 = 200_000_000
    private static let lastRetransmission: Int64 = 10_000_000_000
    /// The largest loss, of 1000 messages. With more, nothing would ever arrive.
    private static let mostLost: Int64 = 900
    /// In milliseconds.
    private static let longestWait: Int32 = 1_000

    private struct Parcel {
        var readyAt: Int64
        /// Empty for the end of the stream.
        var bytes: ArraySlice<UInt8>
        /// The tap's mark.
        var mark: Int?
    }

    private struct Lane {
        var parcels: [Parcel] = []
        var held = 0
        var lastReady: Int64 = 0
        /// Whether the sender has closed. Its end is among the parcels, or was delivered.
        var isEnding = false

        mutating func add(_ bytes: [UInt8], at time: Int64, mark: Int? = nil) {
            lastReady = max(lastReady, time)
            parcels.append(Parcel(readyAt: lastReady, bytes: bytes[...], mark: mark))
            held += bytes.count
        }
    }

    private struct Connection {
        let link: Int
        /// -1 once the client has closed.
        var client: Int32
        /// -1 until the first message is delivered, and once the server has closed.
        var server: Int32 = -1
        var isDialled = false
        var isOver = false
        var toServer = Lane()
        var toClient = Lane()
        /// Nil for a connection without TLS. The lane to the client holds encrypted bytes, the lane to the server clear
        /// ones.
        let security: (any ServerSecurity)?
        let inspect: (([UInt8], Int64) -> Int?)?

        init(
            link: Int, client: Int32, security: (any ServerSecurity)?, inspect: (([UInt8], Int64) -> Int?)?
        ) {
            self.link = link
            self.client = client
            self.security = security
            self.inspect = inspect
        }
    }

    private let listeners: [Int32]
    private let wake: Int32
    private let security: ServerSecurityMaker?
    private let timer = timerfd_create(CLOCK_MONOTONIC, Int32(TFD_CLOEXEC) | Int32(TFD_NONBLOCK))
    /// The state of `erand48`.
    private var generator: [UInt16]
    private let tap: LinkProxy.Tap?
    private var connections: [Connection] = []
    private var links: [LinkSettings] = []
    /// By link.
    private var cuts: [Int: ProxyOrders.Cut] = [:]
    /// Connections that had something to read after the last wait.
    private var ready: [Int] = []

    init(
        listeners: [Int32], wake: Int32, security: ServerSecurityMaker?, seed: UInt64, tap: LinkProxy.Tap?
    ) {
        self.listeners = listeners
        self.wake = wake
        self.security = security
        generator = (0..<3).map { UInt16(truncatingIfNeeded: seed >> (16 * $0)) }
        self.tap = tap
    }

    /// Reads the data that has come, and delivers the parcels that are due. Does not block.
    mutating func serve(_ links: [LinkSettings], orders: ProxyOrders) {
        self.links = links
        cuts.merge(orders.cuts) { $1 }
        for index in connections.indices where orders.resets.contains(connections[index].link) { reset(index) }
        for index in connections.indices where orders.renewals.contains(connections[index].link) { renewKeys(index) }
        for index in ready where !connections[index].isOver { read(index) }
        ready = []
        deliver()
        connections.removeAll { $0.isOver }
    }

    mutating func end() {
        for index in connections.indices { closeConnection(index) }
        for listener in listeners { close(listener) }
        close(timer)
    }

    // MARK: Waiting

    /// Waits until data has come or a parcel is due, and accepts new connections.
    mutating func wait() {
        var descriptors = [wake, timer].map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
        descriptors += listeners.map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
        for connection in connections {
            // A negative descriptor is passed over.
            descriptors.append(Self.interest(connection.client, in: connection.toServer))
            descriptors.append(Self.interest(connection.server, in: connection.toClient))
        }
        setTimer()
        let count = unsafe poll(&descriptors, nfds_t(descriptors.count), Self.longestWait)
        guard count > 0 else { return }
        if descriptors[0].revents != 0 {
            var bytes = [UInt8](repeating: 0, count: 256)
            while unsafe recv(wake, &bytes, bytes.count, Int32(MSG_DONTWAIT)) > 0 {}
        }
        let first = 2 + listeners.count
        ready = connections.indices.filter {
            descriptors[first + 2 * $0].revents != 0 || descriptors[first + 2 * $0 + 1].revents != 0
        }
        for link in listeners.indices where descriptors[2 + link].revents != 0 {
            while let descriptor = Sockets.accept(listeners[link]) {
                connections.append(
                    Connection(
                        link: link, client: descriptor, security: security?.make(), inspect: tap?.inspector(link)))
            }
        }
    }

    private static func interest(_ descriptor: Int32, in lane: Lane) -> pollfd {
        let isOpen = !lane.isEnding && lane.held < maximumHeld
        return pollfd(fd: isOpen ? descriptor : -1, events: Int16(POLLIN), revents: 0)
    }

    /// Sets the timer to when the next parcel is due: `poll` counts in milliseconds, which is too coarse. A parcel that
    /// a full socket did not take is tried again after a millisecond.
    private func setTimer() {
        var next = Int64.max
        for connection in connections {
            if let first = connection.toServer.parcels.first, links[connection.link].blocksToServer == 0 {
                next = min(next, first.readyAt)
            }
            if let first = connection.toClient.parcels.first, links[connection.link].blocksToClient == 0 {
                next = min(next, first.readyAt)
            }
        }
        let now = BootClock.nanoseconds
        let wait = next <= now ? 1_000_000 : min(next - now, 999_999_999)
        var time = itimerspec()
        time.it_value.tv_nsec = Int(wait)
        _ = unsafe timerfd_settime(timer, 0, &time, nil)
    }

    // MARK: Reading

    private mutating func read(_ index: Int) {
        let now = BootClock.nanoseconds
        if connections[index].client >= 0, !connections[index].toServer.isEnding {
            switch Sockets.read(connections[index].client, atMost: largestMessage(index)) {
            case .bytes(let bytes): takeFromClient(index, received: bytes, at: now)
            case .nothing: break
            case .ended:
                connections[index].toServer.isEnding = true
                connections[index].toServer.add([], at: now + transit(connections[index].link))
                close(connections[index].client)
                connections[index].client = -1
            }
        }
        if connections[index].server >= 0, !connections[index].toClient.isEnding {
            switch Sockets.read(connections[index].server, atMost: largestMessage(index)) {
            case .bytes(let bytes):
                connections[index].security?.seal(bytes)
                let time = now + transit(connections[index].link)
                connections[index].toClient.add(connections[index].security?.takeOutput() ?? bytes, at: time)
            case .nothing: break
            case .ended:
                endToClient(index, at: now)
                close(connections[index].server)
                connections[index].server = -1
            }
        }
    }

    private func largestMessage(_ index: Int) -> Int { max(1, links[connections[index].link].largestMessage) }

    private mutating func takeFromClient(_ index: Int, received: [UInt8], at now: Int64) {
        let link = connections[index].link
        var bytes = received
        if let security = connections[index].security {
            let isSound = security.open(&bytes)
            // Like a TCP connection, a TLS connection is accepted without the server.
            sendTLSMessages(index, at: now + transit(link))
            if !isSound, !connections[index].toClient.isEnding { return endToClient(index, at: now) }
            if bytes.isEmpty { return }
        }
        let mark = connections[index].inspect?(bytes, now)
        // A slow server takes one message after the other.
        let start = max(now + transit(link), connections[index].toServer.lastReady)
        connections[index].toServer.add(bytes, at: start + links[link].service, mark: mark)
    }

    /// Sends the messages of TLS itself: handshake, tickets, new keys, alerts.
    private mutating func sendTLSMessages(_ index: Int, at time: Int64) {
        guard let bytes = connections[index].security?.takeOutput(), !bytes.isEmpty else { return }
        connections[index].toClient.add(bytes, at: time)
    }

    private mutating func renewKeys(_ index: Int) {
        guard !connections[index].toClient.isEnding else { return }
        connections[index].security?.renewKeys()
        sendTLSMessages(index, at: BootClock.nanoseconds)
    }

    /// Lets the client see the end of the connection when the network allows.
    private mutating func endToClient(_ index: Int, at now: Int64) {
        let time = now + transit(connections[index].link)
        connections[index].toClient.isEnding = true
        connections[index].security?.close()
        sendTLSMessages(index, at: time)
        connections[index].toClient.add([], at: time)
    }

    /// The time that a message is under way, including retransmissions, as in the simulated network.
    private mutating func transit(_ link: Int) -> Int64 {
        let link = links[link]
        var delay = link.delay
        if link.jitter > 0 { delay += random(below: link.jitter + 1) }
        if link.extraDelay > 0 { delay += random(below: link.extraDelay + 1) }
        if link.loss > 0 {
            var pause = Self.firstRetransmission
            while random(below: 1_000) < min(link.loss, Self.mostLost), pause < Self.lastRetransmission {
                delay += pause
                pause *= 2
            }
        }
        return delay
    }

    // MARK: Delivering

    private mutating func deliver() {
        let now = BootClock.nanoseconds
        for index in connections.indices where !connections[index].isOver {
            let link = links[connections[index].link]
            if link.blocksToServer == 0 {
                if link.serverSpeaksFirst, !connections[index].isDialled { _ = dial(index) }
                deliverToServer(index, at: now)
            }
            if !connections[index].isOver, link.blocksToClient == 0 { deliverToClient(index, at: now) }
        }
    }

    private mutating func deliverToServer(_ index: Int, at now: Int64) {
        while let parcel = connections[index].toServer.parcels.first, parcel.readyAt <= now {
            if parcel.bytes.isEmpty {
                // The client is gone, and everything that it sent has arrived.
                return closeConnection(index)
            }
            guard dial(index) else { return }
            guard let sent = Sockets.write(parcel.bytes, to: connections[index].server) else {
                // The server has closed: the client learns of it in time.
                return handleServerLoss(index, at: now)
            }
            connections[index].toServer.held -= sent
            guard sent == parcel.bytes.count else {
                connections[index].toServer.parcels[0].bytes = parcel.bytes.dropFirst(sent)
                return
            }
            // The end of a client may not be read yet if the link was opened right after it.
            let client = connections[index].client
            if let mark = parcel.mark, client < 0 || Sockets.hasEnded(client) {
                tap?.late(mark, connections[index].link, now)
            }
            connections[index].toServer.parcels.removeFirst()
        }
    }

    /// Connects to the node when the first message gets there; returns false if nobody listens.
    private mutating func dial(_ index: Int) -> Bool {
        if connections[index].server >= 0 { return true }
        guard !connections[index].isDialled, let server = Sockets.connect(to: links[connections[index].link])
        else {
            handleServerLoss(index, at: BootClock.nanoseconds)
            return false
        }
        connections[index].isDialled = true
        connections[index].server = server
        return true
    }

    /// Drops the data for the server. The client sees the end of the connection when the network allows.
    private mutating func handleServerLoss(_ index: Int, at now: Int64) {
        connections[index].isDialled = true
        if connections[index].server >= 0 { close(connections[index].server) }
        connections[index].server = -1
        connections[index].toServer.parcels = []
        connections[index].toServer.held = 0
        guard connections[index].client >= 0 else { return closeConnection(index) }
        guard !connections[index].toClient.isEnding else { return }
        endToClient(index, at: now)
    }

    private mutating func deliverToClient(_ index: Int, at now: Int64) {
        while let parcel = connections[index].toClient.parcels.first, parcel.readyAt <= now {
            if parcel.bytes.isEmpty { return closeConnection(index) }
            if cutIfDue(index, bytes: parcel.bytes) { return }
            if connections[index].client >= 0 {
                guard let sent = Sockets.write(parcel.bytes, to: connections[index].client) else {
                    // The next read finds the end of the client.
                    connections[index].toClient.parcels = []
                    return
                }
                connections[index].toClient.held -= sent
                guard sent == parcel.bytes.count else {
                    connections[index].toClient.parcels[0].bytes = parcel.bytes.dropFirst(sent)
                    return
                }
            } else {
                connections[index].toClient.held -= parcel.bytes.count
            }
            connections[index].toClient.parcels.removeFirst()
        }
    }

    /// Ends a connection within these bytes, if that was ordered.
    private mutating func cutIfDue(_ index: Int, bytes: ArraySlice<UInt8>) -> Bool {
        let link = connections[index].link
        guard connections[index].client >= 0, let cut = cuts[link], cut.bytesLeft < bytes.count else { return false }
        cuts[link] = nil
        _ = Sockets.write(bytes.prefix(cut.bytesLeft), to: connections[index].client)
        if cut.isReset {
            Sockets.reset(connections[index].client)
            connections[index].client = -1
        }
        closeConnection(index)
        return true
    }

    /// Resets a connection. Some of the data under way arrives, the rest is lost, and both sides see the end.
    private mutating func reset(_ index: Int) {
        let parcels = connections[index].toServer.parcels.filter { !$0.bytes.isEmpty }
        if !parcels.isEmpty, connections[index].server >= 0 {
            let arriving = Int(random(below: Int64(parcels.count + 1)))
            for parcel in parcels.prefix(arriving) {
                _ = Sockets.write(parcel.bytes, to: connections[index].server)
            }
        }
        if connections[index].client >= 0 { Sockets.reset(connections[index].client) }
        connections[index].client = -1
        // The server gets an orderly end, because a reset would drop the data that was just sent.
        closeConnection(index)
    }

    private mutating func closeConnection(_ index: Int) {
        if connections[index].client >= 0 { close(connections[index].client) }
        if connections[index].server >= 0 { close(connections[index].server) }
        connections[index].client = -1
        connections[index].server = -1
        connections[index].isOver = true
    }
}

extension ProxyLoop {
    fileprivate mutating func random(below limit: Int64) -> Int64 { Int64(unsafe erand48(&generator) * Double(limit)) }
}
