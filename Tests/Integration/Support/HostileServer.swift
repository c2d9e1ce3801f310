import Dispatch
import RedlockCore
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

/// A server that does not speak like a Redis node. It ends with the test that holds it.
final class HostileServer: Sendable {
    enum Behaviour: Sendable, CustomTestStringConvertible {
        /// Accepts the connection and closes it.
        case closesAtOnce
        /// Closes when the first command arrives.
        case closesAfterCommand
        /// Sends this text unchanged, whatever the command is.
        case sends(String)
        /// Sends this to every connection, and closes it.
        case turnsAway(String)
        /// Sends this to every connection, and nothing else.
        case complains(String)
        /// Answers the handshake with this text for INFO, answers the next command, and closes.
        case answersAndCloses(info: String)
        /// Answers each command after PING with this error.
        case answers(error: String)
        /// Grants everything, and answers INFO with this text.
        case says(info: String)
        /// Grants every lock with fencing, and reports this number as the highest that it has.
        case reports(number: Int64)
        /// Grants a SET, and sends bytes that are not valid protocol in the same write.
        case grantsAndRaves
        /// Announces a string of half a gigabyte, and goes on sending.
        case floods
        /// Answers the first message of a TLS handshake with an alert, and closes plain connections.
        case speaksTLS
        /// Names itself as the owner of all runs, and answers every command with a key with this redirect to itself.
        case redirects(to: String)
        /// Answers PING, and closes at INFO.
        case closesAtInfo
        /// Sends these bytes first, and then one zero byte every second.
        case trickles(after: [UInt8])
        /// Sends the first message at once, and each further one in reply to a message of the client. Then closes.
        case converses([[UInt8]])

        var testDescription: String {
            switch self {
            case .closesAtOnce: "closes at once"
            case .closesAfterCommand: "closes after a command"
            case .turnsAway(let text): "turns away with \(text.debugDescription)"
            case .complains(let text): "complains with \(text.debugDescription)"
            case .answersAndCloses: "answers and closes"
            case .sends(let text): "sends \(text.debugDescription)"
            case .answers(let error): "answers \(error)"
            case .says(let info): "says \(info.debugDescription)"
            case .reports(let number): "reports \(number)"
            case .grantsAndRaves: "grants and raves"
            case .floods: "floods"
            case .speaksTLS: "speaks TLS"
            case .redirects(let word): "answers \(word)"
            case .closesAtInfo: "closes at INFO"
            case .trickles: "trickles"
            case .converses: "converses"
            }
        }
    }

    let port: UInt16
    /// Where clients connect by TLS; nil for a plain server.
    private let front: (proxy: LinkProxy, tls: LocalTLS)?
    var url: String { url() }
    private let listener: Int32
    private let accepting = DispatchQueue(label: "hostile")
    private let connects = Locked<[ContinuousClock.Instant]>([])

    /// When each connection was accepted.
    var connections: [ContinuousClock.Instant] { connects.withLock { $0 } }

    /// Its certificates, if they are its own.
    private let folder: TemporaryFolder?

    /// Starts a server for clients of this wire.
    static func start(_ behaviour: Behaviour, by wire: Wire) async throws -> HostileServer {
        guard wire == .tls else { return try HostileServer(behaviour) }
        return try await onOwnThread {
            let folder = try TemporaryFolder()
            return try HostileServer(behaviour, by: LocalTLS(in: folder.path), folder)
        }
    }

    /// - Parameter tls: If it is given, clients must connect by TLS, and find the same behaviour inside.
    init(_ behaviour: Behaviour, by tls: LocalTLS? = nil, _ folder: TemporaryFolder? = nil) throws {
        self.folder = folder
        (port, listener) = try Self.listen()
        front = try tls.map { [port] tls in
            let certificate = ProxyCertificate(certificate: tls.server.certificate, key: tls.server.key)
            let proxy = try LinkProxy(links: [LinkSettings(port: port)], certificate: certificate)
            try proxy.start()
            return (proxy, tls)
        }
        let descriptor = listener
        accepting.async { [connects, port] in
            while true {
                let connection = Self.nextConnection(descriptor)
                guard connection >= 0 else { return }
                connects.withLock { $0.append(.now) }
                DispatchQueue(label: "hostile connection").async { Self.serve(connection, behaviour, port: port) }
            }
        }
    }

    /// - Parameter credentials: With the @ that follows them.
    func url(credentials: String = "") -> String {
        guard let (proxy, tls) = front else { return "redis://\(credentials)127.0.0.1:\(port)" }
        return tls.url(port: proxy.ports[0], credentials: credentials)
    }

    deinit {
        front?.proxy.stop()
        // Ends the loop of accepts. The descriptor stays open until then: otherwise the loop could accept on the next
        // socket with its number.
        shutdown(listener, Int32(SHUT_RDWR))
        accepting.async { [listener] in close(listener) }
    }

    /// A port that was free a moment ago may be in use by now. If so, this tries another one.
    private static func listen() throws -> (port: UInt16, listener: Int32) {
        var attempts = 0
        while true {
            let port = try FreePorts.next()
            let listener = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
            var address = sockaddr_in()
            address.sin_family = sa_family_t(AF_INET)
            address.sin_addr.s_addr = UInt32(0x7f00_0001).bigEndian
            address.sin_port = port.bigEndian
            let status = unsafe withUnsafeBytes(of: &address) { bytes in
                unsafe bind(
                    listener, bytes.baseAddress!.assumingMemoryBound(to: sockaddr.self), socklen_t(bytes.count))
            }
            if status == 0, RedlockPlatform.listen(listener, 16) == 0 { return (port, listener) }
            close(listener)
            attempts += 1
            guard attempts < 5 else {
                throw LocalNode.StartError(description: "port \(port) cannot be listened on")
            }
        }
    }

    private static func nextConnection(_ descriptor: Int32) -> Int32 {
        let connection = accept(descriptor, nil, nil)
        if connection >= 0 { _ = fcntl(connection, F_SETFD, FD_CLOEXEC) }
        return connection
    }

    private static func serve(_ connection: Int32, _ behaviour: Behaviour, port: UInt16) {
        defer { close(connection) }
        if case .closesAtOnce = behaviour { return }
        if case .turnsAway(let text) = behaviour {
            _ = send(text, to: connection)
            return
        }
        var isIdentified = false
        var buffer = [UInt8](repeating: 0, count: 4_096)
        func write(_ bytes: [UInt8]) -> Bool {
            unsafe RedlockPlatform.send(connection, bytes, bytes.count, Int32(MSG_NOSIGNAL)) > 0
        }
        if case .trickles(let start) = behaviour, write(start) {
            repeat { sleep(1) } while write([0])
        }
        if case .converses(let messages) = behaviour {
            _ = messages.allSatisfy { unsafe write($0) && recv(connection, &buffer, buffer.count, 0) > 0 }
            return
        }
        while true {
            let count = unsafe recv(connection, &buffer, buffer.count, 0)
            guard count > 0 else { return }
            let text = String(decoding: buffer.prefix(count), as: UTF8.self)
            switch behaviour {
            case .closesAtOnce, .closesAfterCommand, .turnsAway, .trickles, .converses:
                return
            case .speaksTLS:
                if buffer[0] == 22 { _ = send("\u{15}\u{3}\u{3}\0\u{2}\u{2}\u{28}", to: connection) }
                return
            case .closesAtInfo:
                guard !text.contains("INFO"), send("+PONG\r\n", to: connection) else { return }
            case .redirects(let word):
                for command in commands(text) {
                    let slots = "*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n$0\r\n\r\n:\(port)"
                    let answers = [("SLOTS", slots), ("NODES", "$0\r\n"), ("redlock", "-\(word) 1 :\(port)")]
                    let answer = answers.first { command.contains($0.0) }?.1 ?? "+OK"
                    guard send(answer + "\r\n", to: connection) else { return }
                }
            case .complains(let text):
                if !isIdentified, !send(text, to: connection) { return }
                isIdentified = true
            case .answersAndCloses(let info):
                for command in commands(text) {
                    let answer = command.contains("INFO") ? "$\(info.utf8.count)\r\n\(info)\r\n" : "+OK\r\n"
                    guard send(answer, to: connection) else { return }
                }
                if isIdentified { return }
                isIdentified = true
            case .sends(let bytes):
                guard send(bytes, to: connection) else { return }
            case .answers(let error):
                for command in commands(text) {
                    guard send(command.contains("PING") ? "+PONG\r\n" : "-\(error)\r\n", to: connection) else { return }
                }
            case .says(let info):
                for command in commands(text) {
                    let answer =
                        command.contains("INFO") ? "$\(info.utf8.count)\r\n\(info)\r\n" : "+OK\r\n"
                    guard send(answer, to: connection) else { return }
                }
            case .reports(let number):
                for command in commands(text) {
                    let answer =
                        command.contains(":fencing\r\n")
                        ? "*2\r\n$3\r\nlow\r\n:\(number)\r\n" : healthyAnswer(to: command, port: port)
                    guard send(answer, to: connection) else { return }
                }
            case .grantsAndRaves:
                let answers = commands(text).map { healthyAnswer(to: $0, port: port) }.joined()
                guard send(answers + (text.contains("\r\nSET\r\n") ? "\u{0}\u{1}" : ""), to: connection) else { return }
            case .floods:
                guard send("$536870912\r\n", to: connection) else { return }
                let chunk = String(repeating: "x", count: 65_536)
                while send(chunk, to: connection) {}
                return
            }
        }
    }

    /// The answer of an initialized server that grants everything. The port serves as its run ID.
    private static func healthyAnswer(to command: Substring, port: UInt16) -> String {
        func bulk(_ text: String) -> String { "$\(text.utf8.count)\r\n\(text)\r\n" }
        if command.contains("\r\nINFO\r\n") { return bulk("run_id:\(port)\r\nrole:master\r\nconnected_slaves:0\r\n") }
        if command.contains("\r\nTIME\r\n") {
            var now = timeval()
            unsafe gettimeofday(&now, nil)
            return "*2\r\n" + bulk("\(now.tv_sec)") + bulk("\(now.tv_usec)")
        }
        guard command.contains(DataLossMarker.name) else { return "+OK\r\n" }
        return bulk(DataLossMarker(incarnation: "\(port)", id: 1, cause: .declaredEmpty).description)
    }

    /// A command begins with * and a number. No command of ours contains that anywhere else.
    private static func commands(_ text: String) -> [Substring] {
        var commands: [Substring] = []
        for part in text.split(separator: "*") {
            if part.first?.isNumber == true { commands.append(part) }
        }
        return commands
    }

    private static func send(_ text: String, to connection: Int32) -> Bool {
        var rest = [UInt8](text.utf8)[...]
        while !rest.isEmpty {
            let sent = unsafe rest.withUnsafeBytes {
                unsafe RedlockPlatform.send(connection, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL))
            }
            guard sent > 0 else { return false }
            rest = rest.dropFirst(sent)
        }
        return true
    }
}
