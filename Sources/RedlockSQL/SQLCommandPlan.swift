internal import RedlockCore
internal import RedlockIO

/// The SQL statements that implement one command, and the function that turns their results into a reply. The
/// statements run in one transaction.
struct SQLCommandPlan: Sendable {
    /// The command's key. A batch runs its command plans in key order, so that two clients lock rows in the same order
    /// and rarely deadlock.
    var key: [UInt8] = []
    var statements: [SQLStatement] = []
    /// Builds the reply from the results, one for each statement.
    var answer: @Sendable ([SQLResult]) -> Answer
    /// Returns a plan for a second try, or nil if the results already decide the reply. A second try is needed if, for
    /// example, another client was acquiring the key or deleting its row at the same moment.
    var followUp: @Sendable ([SQLResult]) -> SQLCommandPlan? = { _ in nil }
    /// The key for which this plan may insert a row; nil if the plan inserts no row.
    var newKey: [UInt8]?
    var isRelease = false
    /// The place of an acquire or a release that joins or leaves a wait queue.
    var place: SQLPlace?

    /// The remaining time, in milliseconds, that is reported for a key that another client is acquiring. The time is
    /// short so that a waiter retries soon.
    private static let undecidedTime: Int64 = 5
    /// The lifetime that stands for "never expires", in milliseconds: 200 years.
    private static let endlessTime: Int64 = 200 * 365 * 86_400_000
}

extension SQLCommandPlan {
    /// Creates the plan for a command.
    ///
    /// - Parameter label: The holder name to store with the locks that this client acquires.
    init(_ command: Command, of store: Capabilities, label: String = "") {
        if let refusal = store.refusal(of: command) {
            self.init { _ in refusal }
            return
        }
        switch command.operation {
        case .verb(let verb):
            self.init(verb, of: command, label: label, notifies: store.hasChannels)
            newKey = command.setsKey ? command.key : nil
            isRelease = command.isRelease
        case .keepPlace:
            let renewal = SQLStatement.places([SQLPlace(command.key, entry: command.entry)], renewingAs: label)
            self.init(command.key, statements: [renewal]) { results in
                let state = SQLPlace.State(results[0])
                return state.holder.map { .refused(owner: $0) } ?? (state.ahead > 0 ? .refused(.waiter) : .missing)
            }
        case .write(let value, let milliseconds):
            let write = SQLStatement.write(key: command.key, value, milliseconds: milliseconds ?? Self.endlessTime)
            self.init(command.key, statements: [write]) { _ in .granted }
            newKey = command.key
        case .ask(.holder), .ask(.value): self = .holder(of: command.key)
        case .ask(.clock): self.init(statements: [.clock]) { .clock(microseconds: $0[0][0]) }
        case .replaceMarker(let text, let old):
            self.init(statements: [.replaceMarker(text, insteadOf: old ?? "")]) {
                $0[0].changed > 0 ? .granted : .refused()
            }
        case .ask(.identity): self = .serverInfo
        case .ask(.persistence): self = .persistence
        case .ask(.key): self.init(reading: command.key)
        }
    }

    /// - Parameter notifies: Whether the store has notifications.
    private init(_ verb: Verb, of command: Command, label: String, notifies: Bool) {
        let key = command.key
        let ownerID = command.ownerID
        let state = SQLStatement.state(key: key)
        // Passing a key to its own owner changes only the label.
        let announce = command.announcement.map {
            [SQLStatement.pass(key: key, ownerID: ownerID, to: ownerID, label: label + $0.stored)]
        }
        switch verb {
        case .acquire(let milliseconds, .plain):
            // Most keys are free, so try a single cheap statement first. If the key is not acquired, `followUp` tries
            // again and also reads the key.
            let place = SQLPlace(key)
            let acquire = SQLStatement.acquire(
                key: key, ownerID: ownerID, milliseconds: milliseconds, label: label, isContended: false, place: place)
            self.init(key, statements: [acquire]) { $0[0].isTaken ? .granted : .refused() }
            followUp = {
                $0[0].isTaken
                    ? nil
                    : SQLCommandPlan(
                        acquiringAt: place, ownerID: ownerID, milliseconds: milliseconds, acquisition: .plain,
                        label: label)
            }
        case .acquire(let milliseconds, let acquisition):
            self.init(
                acquiringAt: SQLPlace(key, entry: command.entry), ownerID: ownerID, milliseconds: milliseconds,
                acquisition: acquisition, label: label)
        case .raise(let token):
            self.init(key, statements: [.raise(key: key, ownerID: ownerID, token: token), state]) { results in
                guard let state = KeyState(results[1]) else { return .missing }
                guard state.owner == ownerID else { return .refused() }
                return results[0].changed > 0 ? .granted : .tooLow(state.counter)
            }
        case .extend(let milliseconds):
            let pass = command.ticket.map { [SQLStatement.pass(key: key, ownerID: $0, to: ownerID, label: label)] }
            self.init(extending: command, by: milliseconds, after: pass ?? announce ?? [])
        case .repair(let milliseconds):
            let acquire = SQLStatement.acquire(
                key: key, ownerID: ownerID, milliseconds: milliseconds, label: label, isContended: true, place: nil)
            self.init(extending: command, by: milliseconds, after: [acquire] + (announce ?? []))
        case .release(.nothing): self.init(releasing: command, label: label, notifies: notifies)
        case .release(.ticket):
            let ticket = command.ticket!
            self.init(key, statements: [.pass(key: key, ownerID: ownerID, to: ticket, label: label), state]) {
                KeyState($0[1]).map { $0.owner == ticket ? .granted : .refused() } ?? .missing
            }
        case .release(.lock(let milliseconds)):
            self.init(key, statements: [.shorten(key: key, ownerID: ownerID, milliseconds: milliseconds), state]) {
                $0[0].changed > 0 ? .granted : KeyState($0[1]) == nil ? .missing : .refused()
            }
        }
    }

    private init(
        acquiringAt place: SQLPlace, ownerID: OwnerID, milliseconds: Int64, acquisition: Verb.Acquisition, label: String
    ) {
        let key = place.key
        var statements: [SQLStatement] = [
            .acquire(
                key: key, ownerID: ownerID, milliseconds: milliseconds, label: label, isContended: true, place: place)
        ]
        if let token = acquisition.proposedToken {
            statements.append(.raise(key: key, ownerID: ownerID, token: token, followsAcquire: true))
        }
        if place.entry.staysInQueue {
            statements += [
                .passTurn(place, ifWaiting: true), .join(place, ownerID: ownerID, label: label, ifHolding: false),
            ]
        }
        if place.entry.order != .last { statements.append(.leave(place, ownerID: ownerID)) }
        let last = statements.count
        statements += [.state(key: key), .ahead(place)]
        self.init(key, statements: statements) { results in
            let state = KeyState(results[last])
            guard results[0].isTaken else {
                return acquisition == .plain ? .refused() : Self.refusal(by: state, waiters: results[last + 1])
            }
            return acquisition.proposedToken == nil || results[1].changed > 0
                ? .granted : .tooLow(state?.counter ?? Limits.highestFencingToken)
        }
        followUp = { results in
            guard !results[0].isTaken, KeyState(results[last]) == nil, results[last + 1][0] == 0 else { return nil }
            return SQLCommandPlan(
                acquiringAt: place, ownerID: ownerID, milliseconds: milliseconds, acquisition: acquisition, label: label
            )
        }
        self.place = place.entry.order == .last ? nil : place
    }

    private init(releasing command: Command, label: String, notifies: Bool) {
        let ownerID = command.ownerID
        let place = SQLPlace(command.key, entry: command.entry)
        var statements: [SQLStatement] = []
        if place.entry.staysInQueue { statements = [.join(place, ownerID: ownerID, label: label, ifHolding: true)] }
        if place.entry.leavesQueue {
            statements = [.leave(place, ownerID: ownerID), .passTurn(place, ifWaiting: false)]
        }
        let position = statements.count
        statements.append(.free(place, ownerID: ownerID))
        // A foreign release (`redlock break` or a `LeaseTicket`) can race with the holder's renewal. Until the renewal
        // commits, the key may look expired, and `free` skips expired keys. So also run `clear`, which removes the owner
        // ID even from an expired key.
        if command.isForeign { statements.append(.clear(key: command.key, ownerID: ownerID)) }
        self.init(command.key, statements: statements) { $0[position].changed > 0 ? .released : .missing }
        self.place = position > 0 ? place : nil
        guard notifies, place.entry.leavesQueue else { return }
        // Of two waiters that leave at once, the later one sees only now that both are gone.
        let passing = SQLCommandPlan(
            key: command.key, statements: [.passTurn(place, ifWaiting: false)], answer: { _ in .missing }, place: place)
        followUp = { $0[0].changed > 0 && $0[position].changed == 0 ? passing : nil }
    }

    /// - Parameter waiters: The result of ``SQLStatement/ahead(_:)``.
    private static func refusal(by holder: KeyState?, waiters: SQLResult) -> Answer {
        let ahead = Int(min(max(waiters[0] ?? 0, 0), Int64(Limits.waiters)))
        if let holder { return .refused(milliseconds: holder.milliseconds, owner: holder.owner, ahead: ahead) }
        return .refused(ahead > 0 ? .waiter : .holder, milliseconds: waiters[1] ?? undecidedTime, ahead: ahead)
    }

    /// Creates a plan that extends a key.
    ///
    /// Another process may be renewing the same lease. Until that renewal commits, the key may look expired, and our
    /// update changes nothing. So the plan retries if the key has our owner ID but was not extended.
    ///
    /// - Parameter first: The statements that give the key our owner ID, for a repair or an adopter, or an
    ///   announcement.
    private init(extending command: Command, by milliseconds: Int64, after first: [SQLStatement]) {
        let key = command.key
        let extend = SQLStatement.extend(key: key, ownerID: command.ownerID, milliseconds: milliseconds)
        let answer: @Sendable ([SQLResult]) -> Answer? = { results in
            guard let state = KeyState(results[first.count + 1]) else { return command.setsKey ? .refused() : .missing }
            guard state.owner != command.ticket else { return nil }
            guard state.owner == command.ownerID else {
                return .refused(owner: command.ticket == nil ? .anonymous : state.owner)
            }
            if command.setsKey, results[0].isTaken { return .repaired }
            // The renewal has also succeeded if the key already lasts longer than requested. In that case, MariaDB
            // reports zero changed rows.
            return results[first.count].changed > 0 || state.milliseconds > milliseconds ? .granted : nil
        }
        self.init(key, statements: first + [extend, .state(key: key)]) {
            answer($0) ?? .failed(.other, "another process was extending the key")
        }
        followUp = { answer($0) == nil ? SQLCommandPlan(extending: command, by: milliseconds, after: first) : nil }
    }

    private init(reading key: [UInt8]) {
        self.init(key, statements: [.holder(key: key), .counter(key: key), .waiters(SQLPlace(key))]) { results in
            var report = Self.report(results[0])
            report.fencingCounter = results[1][0]
            let columns = results[2].row.map { StoredValue.cut(($0 ?? "").utf8) }
            report.waiters = stride(from: 0, to: columns.count - 1, by: 2).compactMap { start in
                WaitQueue.Order(columns[start]).map {
                    WaitQueue.Waiter(order: $0, want: .whole, label: columns[start + 1])
                }
            }
            return .key(report)
        }
    }

    private static func report(_ holder: SQLResult) -> KeyReport {
        guard case let value?? = holder.row.first, let time = holder[1] else { return KeyReport() }
        let isEndless = time > endlessTime / 2
        return KeyReport(stored: value.utf8, remaining: isEndless ? .forever : Nanoseconds(clampingMilliseconds: time))
    }

    private init(_ key: [UInt8], statements: [SQLStatement], answer: @escaping @Sendable ([SQLResult]) -> Answer) {
        self.init(key: key, statements: statements, answer: answer)
    }

    /// Creates a plan that reads a waiter's place. Answers: `granted` if it is the waiter's turn, and otherwise
    /// `refused`, with the holder and the number of waiters ahead.
    init(polling place: SQLPlace) {
        self.init(place.key, statements: [.places([place], renewingAs: nil)]) { results in
            let state = SQLPlace.State(results[0])
            return state.holder == nil && state.ahead == 0
                ? .granted : .refused(owner: state.holder ?? .anonymous, ahead: state.ahead)
        }
    }

    /// Returns a plan that reads only the holder and the remaining time of a key.
    private static func holder(of key: [UInt8]) -> SQLCommandPlan {
        SQLCommandPlan(key, statements: [.holder(key: key)]) { .key(report($0[0])) }
    }

    static let serverInfo = SQLCommandPlan(statements: [.serverInfo]) { .identity(Handshake(serverInfo: $0[0].row)) }

    /// Reads the server info, and then the standbys if this user may.
    private static let persistence: SQLCommandPlan = {
        func plan(
            _ statement: SQLStatement, _ read: @escaping @Sendable (inout ServerInfo.Persistence, SQLResult) -> Void
        )
            -> SQLCommandPlan
        {
            SQLCommandPlan(statements: [.serverInfo, statement]) { results in
                let handshake = Handshake(serverInfo: results[0].row)
                guard case .server(var info) = handshake, var persistence = info.persistence else {
                    return .identity(handshake)
                }
                read(&persistence, results[1])
                info.persistence = persistence
                return .identity(.server(info))
            }
        }
        let standbys = plan(.standbys) { $0.readStandbys($1) }
        // A batch may skip the follow-up. The standbys are then unknown, and have nothing until the next question.
        var first = plan(.canReadStandbys) { if $1[0] == 1 { $0.replicatedOffset = -1 } }
        first.followUp = { $0[1][0] == 1 ? standbys : nil }
        return first
    }()

    /// Returns a plan that subscribes to a key's channel, or unsubscribes. ``ConnectionEvent/ofListener`` converts the
    /// reply into a subscription event (``Push``).
    static func subscription(_ isWanted: Bool, to key: [UInt8]) -> SQLCommandPlan {
        guard isWanted else { return SQLCommandPlan(statements: [.unsubscribe(key: key)]) { _ in .missing } }
        return SQLCommandPlan(statements: [.subscribe(key: key)]) { _ in .granted }
    }

    /// A plan that confirms a subscription without making it.
    static let skippedSubscription = SQLCommandPlan { _ in .granted }
}

extension ConnectionEvent {
    /// This event in the form that subscribers expect: each command reply becomes `.subscribed`, `.unsubscribed` or
    /// `.refused`. Other events are unchanged.
    var ofListener: ConnectionEvent {
        guard case .answers(let answers) = self else { return self }
        return .pushes(
            answers.map { answer in
                if case .failed(let error) = answer {
                    .refused(error.text)
                } else {
                    answer == .granted ? .subscribed : .unsubscribed
                }
            })
    }
}

/// A key that has not expired, as ``SQLStatement/state(key:)`` reads it.
private struct KeyState {
    var owner: OwnerID
    var milliseconds: Int64
    /// The highest fencing token that the node accepted.
    var counter: Int64

    init?(_ result: SQLResult) {
        guard case let ownerID?? = result.row.first, let milliseconds = result[1], let counter = result[2] else {
            return nil
        }
        owner = OwnerID(ownerID.utf8) ?? .anonymous
        self.milliseconds = max(milliseconds, 0)
        self.counter = counter
    }
}
