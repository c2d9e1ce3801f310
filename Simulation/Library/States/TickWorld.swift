internal import NodeModel
import RedlockCore

/// A world of two equal clients and one resource, in which time passes in ticks and nothing is left to chance.
package struct TickWorld: Sendable {
    /// What callers do beside acquiring and releasing.
    package enum Feature: String, CaseIterable, Sendable {
        case plain, fencing
        /// Holders extend. Repairs follow in every world.
        case extending = "extension"
        /// A holder leaves its lease to the other client.
        case adoption
    }

    package let feature: Feature
    package let nodes: Int
    package var mutant: Mutant?
    /// The most requests of a client, and the most extensions.
    var requests = 1
    /// The last tick.
    var horizon = 4

    package static let all = [2, 3].flatMap { nodes in Feature.allCases.map { TickWorld(feature: $0, nodes: nodes) } }

    package var name: String { "\(feature.rawValue)-\(nodes)" }

    private static let tick = Nanoseconds.milliseconds(100)
    static let ttlTicks = 3
    /// A key lives through its last millisecond, and must be gone at the third tick.
    static let ttl = tick * Int64(ttlTicks) - .milliseconds(1)

    static func instant(_ ticks: Int) -> Instant { Instant(nanoseconds: 0) + tick * Int64(ticks) }

    /// How many ticks a key lives that is set for this time.
    static func ticks(ofMilliseconds time: Int64) -> Int { tick(of: instant(0) + .milliseconds(time)) }

    /// The first tick at which the instant has come.
    static func tick(of instant: Instant) -> Int { Int((instant.nanoseconds + tick.count - 1) / tick.count) }

    /// An answer may be one tick late, and all pauses end at the next tick. No connection is given up by time.
    var parameters: Parameters {
        var parameters = Parameters(nodes: nodes)
        parameters.nodeTimeout = Self.tick * 3 / 2
        (parameters.connectTimeout, parameters.silenceTimeout) = (.seconds(60), .seconds(60))
        (parameters.retryDelay, parameters.retryJitter) = (Self.tick, .zero)
        (parameters.quarantines, parameters.maximumTTL) = (true, Self.ttl)
        return parameters
    }
}

/// What is under way between a client and a node.
enum TickMessage: Hashable, Sendable {
    case hello
    /// `index` is its place among the distinct commands of its client.
    case command(Command, index: Int)
    case connected(Greeting)
    case answer(Answer)
    case closed
}

extension Token {
    /// Tokens are numbered by their client from 1. From this number on they are those of the other client, so that a state does
    /// not say which client is which.
    private static let foreign = 64

    init(index: Int, isForeign: Bool) { self.init(number: UInt64(1 + index + (isForeign ? Self.foreign : 0))) }

    /// The same token as the other client names it.
    var mirrored: Token {
        let number = (0..<2 * Self.foreign).first { Token(index: $0, isForeign: false) == self }!
        return Token(index: number % Self.foreign, isForeign: number < Self.foreign)
    }
}

/// A node of a ``TickWorld``, with the tokens as one of the clients names them.
struct TickNode: Sendable {
    enum Input: Hashable {
        /// The number of a message. `isForeign`: it comes from the other client.
        case message(Int32, isForeign: Bool)
        case restart(forgets: Bool)
    }

    private var stored = StoredKeys(resources: 1)
    /// The ticks of its restarts.
    private var starts: [Int] = []

    init(_ world: TickWorld) {
        stored.hasScripts = false
        stored.defects = world.mutant?.defects ?? stored.defects
    }

    /// Whether it would give the lock to another client. After a restart, the quarantine has to prevent that.
    func lacks(_ token: Token, at tick: Int) -> Bool {
        stored.live(0, at: TickWorld.instant(tick).nanoseconds)?.token != token
            && starts.allSatisfy { $0 + TickWorld.ttlTicks <= tick }
    }

    mutating func restart(forgets: Bool, at tick: Int) {
        starts.append(tick)
        if forgets { stored.forgetAll() }
        stored.forgetChanges()
    }

    mutating func answer(_ message: TickMessage, isForeign: Bool, at tick: Int) -> TickMessage {
        // Without a clock there is no record, so each client keeps its own quarantine.
        let facts = NodeFacts(incarnation: "\(starts.count)", uptime: .seconds(starts.isEmpty ? 3_600 : 0))
        guard case .command(var command, _) = message else { return .connected(.server(facts)) }
        guard command.operation != .ask(.identity) else { return .answer(.identity(.server(facts))) }
        if isForeign { command.token = command.token.mirrored }
        let answer = stored.execute(command, on: 0, at: TickWorld.instant(tick).nanoseconds).answer
        stored.forgetChanges()
        stored.forgetMessages()
        return .answer(answer)
    }
}

extension Verb {
    /// A reclaim has the TTL of the extension before it. Any other repair comes later, and has less.
    func isReclaim(after extension: Verb?) -> Bool {
        if case .repair(let milliseconds) = self { `extension` == .extend(milliseconds: milliseconds) } else { false }
    }
}
