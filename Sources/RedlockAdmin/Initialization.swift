package import Redlock
package import RedlockCore
package import RedlockIO
internal import RedlockPlatform
internal import RedlockRedis

/// Prepares nodes for their clients, for `redlock init` and `initializeNodes(neverUsed:)`.
///
/// An empty node may be new, or may have lost its data, and a start script cannot tell. The rule: *do to each node what
/// a new client would do, and wait until that client could get a lock.* That is safe at any time.
///
/// Only an operator knows that nodes were never used. On that word, they are declared empty, provided that all of them
/// answer and look new. If one node has been used, the others may be empty because they have lost their locks. Every
/// node gets a marker before the first is declared, so a marker that is missing or younger than a declaration shows a
/// loss.
package struct Initialization: Sendable {
    /// The time between two looks at nodes in quarantine. Each look needs a new connection.
    private static let interval = Nanoseconds.seconds(3)

    /// The time for which nodes may still be starting, as when they boot beside this process.
    private static let startAllowance = Nanoseconds.seconds(10)

    /// What was done since the last report, one line for each step.
    private var notes: [String] = []
    /// What is wrong with single nodes, or why they were not declared empty.
    package private(set) var problems: [String] = []
    /// The nodes that have no problem.
    private var usable: NodeSet
    /// The quarantines that the last look has found, by node index.
    private var quarantines: [Quarantine?]
    /// Whether a table had to be migrated or repaired. Its node has then been used.
    private var hasOldTable = false
    private let addresses: [NodeAddress]
    private let keySpaces: [KeySpace]
    private let policy: Policy

    package init(_ addresses: [NodeAddress], lists: [NodeSet], configuration: Redlock.Configuration) {
        self.addresses = addresses
        keySpaces = configuration.keySpaces
        policy = Policy(configuration.settings, stores: addresses.map(\.store.capabilities), lists: lists)
        usable = NodeSet(first: addresses.count)
        quarantines = addresses.map { _ in nil }
    }

    /// Returns the SQL that creates the node's table; nil for a store that needs none.
    package static func tableDefinition(for address: NodeAddress) -> String? { address.admin.tableDefinition }

    /// Whether a quorum of the nodes grants locks.
    package var isReady: Bool { policy.quorum.isMet(by: usable) }

    /// Prepares the nodes, and waits until they grant. Cancellation ends only that wait.
    ///
    /// - Parameter report: Receives a line for each step.
    package mutating func run(neverUsed: Bool, report: (String) -> Void) async {
        await waitForStart(report)
        await perform(report) { $0.makeTables() }
        // A table that is missing, outdated or a stranger's needs the operator, even if the other nodes are a quorum.
        guard problems.isEmpty else { return usable = NodeSet() }
        if neverUsed, !hasOldTable {
            guard await perform(report, { $0.declareEmpty() }) == true else { return usable = NodeSet() }
        }
        await perform(report) { $0.look() }
        for node in usable {
            guard let quarantine = quarantines[node], isReady else { continue }
            let seconds = (quarantine.until - Self.now).secondsRoundedUp
            report("\(addresses[node]): \(quarantine.cause); waiting \(seconds) s for the quarantine to end")
        }
        await wait(report)
        for node in usable {
            guard let quarantine = quarantines[node] else { continue }
            drop(node, because: "still in quarantine: \(quarantine.cause)")
        }
    }

    private mutating func waitForStart(_ report: (String) -> Void) async {
        let deadline = Self.now + Self.startAllowance
        guard await perform(report, { $0.lacksQuorumThroughOutage() }) == true, Self.now < deadline else { return }
        report("waiting for a quorum of the nodes to answer")
        repeat {
            try? await Task.sleep(for: .milliseconds(500))
        } while await perform(report, { $0.lacksQuorumThroughOutage() }) == true && Self.now < deadline
            && !Task.isCancelled
    }

    /// Waits for one quarantine for the nodes that have answered, and for a second one if a quorum needs that. So a
    /// node may restart or be unreachable meanwhile, but one that keeps evicting does not block the caller for ever.
    private mutating func wait(_ report: (String) -> Void) async {
        guard isReady else { return }
        let (answered, earlierProblems) = (usable, problems)
        let round = policy.quarantine.full + Self.interval
        let start = Self.now
        while !Task.isCancelled {
            let granting = usable.filter { quarantines[$0] == nil }
            let limit = policy.quorum.isMet(by: granting) ? round : round * 2
            guard granting != answered, Self.now < start + limit else { return }
            let end = usable.compactMap { quarantines[$0]?.until }.min() ?? .distantFuture
            try? await Task.sleep(for: Duration(min(end - Self.now, Self.interval)))
            (usable, problems) = (answered, earlierProblems)
            await perform(report) { $0.look() }
        }
    }

    private static var now: Instant { Instant(nanoseconds: BootClock.nanoseconds) }

    /// Runs a step on a thread of its own, because it blocks. Returns nil if there is no thread for it.
    @discardableResult
    private mutating func perform<Value: Sendable>(
        _ report: (String) -> Void, _ step: @escaping @Sendable (inout Self) -> Value
    ) async -> Value? {
        let value: Value?
        (self, value) = await withCheckedContinuation { [self] caller in
            do {
                try startThread("redlock-init") {
                    var state = self
                    let value = step(&state)
                    caller.resume(returning: (state, value))
                }
            } catch {
                var state = self
                for node in usable { state.drop(node, because: "\(error)") }
                caller.resume(returning: (state, nil))
            }
        }
        for note in exchange(&notes, with: []) { report(note) }
        return value
    }
}

// MARK: - The steps, which block

extension Initialization {
    /// Whether too many nodes are down or starting. Other faults do not pass by themselves, so they do not count.
    private func lacksQuorumThroughOutage() -> Bool {
        var answering = NodeSet()
        for node in usable where !policy.quorum.isMet(by: answering) {
            do {
                _ = try MarkerEditor(addresses[node], keys: keySpaces[0], for: .locks)
            } catch let failure as MarkerEditor.Failure where failure.isOutage {
                continue
            } catch {}
            answering.insert(node)
        }
        return !policy.quorum.isMet(by: answering)
    }

    /// Creates, migrates or repairs the lock table on each SQL node. Other nodes need no table.
    private mutating func makeTables() {
        for node in usable {
            guard case let table?? = attempt(on: node, { try $0.admin.prepareTable() }) else { continue }
            hasOldTable = hasOldTable || table.wasUsed
            notes.append("\(addresses[node]): the table redlock \(table.note)")
        }
    }

    /// Declares the nodes empty if all look new. Returns whether they now have no quarantine, which used nodes may not
    /// have either.
    private mutating func declareEmpty() -> Bool {
        let nodes = usable.compactMap { node in editors(of: node).map { (index: node, editors: $0) } }
        func showing(_ test: (ServerInfo) -> Bool) -> [Int] {
            nodes.filter { $0.editors.contains { test($0.serverInfo) } }.map(\.index)
        }
        func onAll(_ step: (MarkerEditor) throws -> Void) -> Bool {
            nodes.allSatisfy { node in attempt(on: node.index) { _ in try node.editors.forEach(step) } != nil }
        }
        let policy = policy
        let declared = showing { $0.ownMarker?.cause == .declaredEmpty }
        let declarationAge = nodes.flatMap(\.editors).compactMap { $0.serverInfo.age(ofMarker: .declaredEmpty) }.max()
        // The other markers are read after the declarations, so that they cannot seem younger than they are.
        _ = onAll { try $0.refresh() }
        let precision: Nanoseconds =
            addresses.allSatisfy(\.store.capabilities.hasWallClock) ? .milliseconds(2) : .seconds(2)
        let emptiedSince = showing { info in
            guard let declarationAge else { return false }
            return info.marker == nil || info.age(ofMarker: .firstUse).map { $0 + precision < declarationAge } == true
        }
        let used = Set(showing { !$0.looksNew(policy) } + (emptiedSince.isEmpty ? [] : declared)).sorted()
        guard problems.isEmpty, used.isEmpty else {
            let pending = showing { FirstContact(with: $0, at: Self.now, policy: policy).quarantine != nil }
            if problems.isEmpty, pending.isEmpty { return true }
            problems += used.map { "\(addresses[$0]): node has been used, or has evicted keys" }
            problems.append("no node was declared empty")
            return false
        }
        let hasWaitingClients = !showing { $0.ownMarker?.cause == .firstUse }.isEmpty
        guard onAll({ _ = try $0.beginQuarantineIfDue(at: Self.now, policy: policy) }),
            onAll({ try $0.declareEmptyIfNew(policy: policy) })
        else { return false }
        notes += nodes.map { "\(addresses[$0.index]): declared empty" }
        // Running clients see the declaration with their next probe.
        if hasWaitingClients { usleep(UInt32((policy.probeInterval * 5 / 4).count / 1_000)) }
        return true
    }

    /// Begins the quarantines that are due, and notes the one that ends last on each node.
    private mutating func look() {
        for node in usable {
            guard let editors = editors(of: node) else { continue }
            let found = attempt(on: node) { [policy] _ in
                try editors.compactMap { try $0.beginQuarantineIfDue(at: Self.now, policy: policy) }
            }
            quarantines[node] = found?.max { $0.until < $1.until }
        }
    }

    private mutating func editors(of node: Int) -> [MarkerEditor]? {
        attempt(on: node) { [keySpaces, policy] address in
            let editors = try MarkerEditor.all(of: address, keySpaces: keySpaces, for: .locks)
            if case .failure(let error) = Handshake.server(editors[0].serverInfo).primary(under: policy) {
                throw MarkerEditor.Failure(description: error.text)
            }
            return editors
        }
    }

    /// Runs `step` with the node's address. If it throws, drops the node and returns nil.
    private mutating func attempt<Value>(on node: Int, _ step: (NodeAddress) throws -> Value) -> Value? {
        do {
            return try step(addresses[node])
        } catch {
            drop(node, because: "\(error)")
            return nil
        }
    }

    private mutating func drop(_ node: Int, because problem: String) {
        usable.remove(node)
        problems.append("\(addresses[node]): \(problem)")
    }
}

extension ServerInfo {
    /// The age of the server's marker, if it has this cause.
    fileprivate func age(ofMarker cause: DataLossMarker.Cause) -> Nanoseconds? {
        guard let marker = ownMarker, marker.cause == cause, let clock else { return nil }
        return clock - marker.noticedAt
    }
}
