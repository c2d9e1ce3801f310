/// The contentions of all resources that are held or wanted here, by key and by index.
struct ContentionTable: Sendable {
    private struct Entry: Sendable {
        var contention: Contention
        /// Distinguishes the uses of an index.
        var generation: UInt64 = 0
        /// Requests so far. If there is no new one, an idle contention is removed after a while.
        var uses: UInt64 = 0
        /// Its index in ``ContentionTable/watched``.
        var watchedIndex = -1
    }

    /// An idle contention, kept until this instant unless it is used again.
    private struct Lingering: Sendable {
        let id: ContentionID
        let uses: UInt64
        let until: Instant
    }

    private static let noKey = ResourceKey(bytes: [])

    private var entries: [Entry] = []
    private var free: [Int] = []
    private var generation: UInt64 = 0
    /// For look-up only, because the order of a dictionary differs between runs.
    private var indices: [ResourceKey: Int] = [:]
    private var lingering = Deque<Lingering>()
    /// The indices of contentions with a watch. Their order has no meaning, but is the same in every run.
    private(set) var watched: [Int] = []
    /// For each name, the contentions with a watch that want it together with others. For look-up only.
    private var lists: [ResourceKey: [Int]] = [:]
    /// The number of contentions with rivals.
    private(set) var rivalled = 0
    /// Contentions for which ``Contention/Input/advance`` is due.
    private var vacated: [ContentionID] = []

    var count: Int { entries.count - free.count }

    /// A getter. `_read` would cost the same, but without optimisation Swift 6.3.1 went on reading what `_read` had
    /// lent after it was given back (found by the address sanitizer).
    subscript(index: Int) -> Contention {
        @inline(__always) get { entries[index].contention }
    }

    // Read in place, because every batch asks for these.
    func front(at index: Int) -> Int? { entries[index].contention.front?.place }
    func handsOver(at index: Int) -> Bool { entries[index].contention.handsOver }
    func arbiter(at index: Int) -> Int? { entries[index].contention.arbiter }

    func index(of key: ResourceKey) -> Int? { indices[key] }
    func index(of key: [UInt8]) -> Int? { index(of: ResourceKey(bytes: key)) }

    func id(of index: Int) -> ContentionID { ContentionID(index: index, generation: entries[index].generation) }

    /// The index of a contention by its name; nil if that contention is gone.
    func index(of id: ContentionID?) -> Int? {
        guard let id, entries[id.index].generation == id.generation else { return nil }
        return id.index
    }

    mutating func add(_ contention: consuming Contention) -> ContentionID {
        generation += 1
        let index = free.popLast() ?? entries.count
        let other = indices.updateValue(index, forKey: contention.key)
        precondition(other == nil, "a resource has one contention")
        let entry = Entry(contention: consume contention, generation: generation)
        if index == entries.count { entries.append(entry) } else { entries[index] = entry }
        return ContentionID(index: index, generation: generation)
    }

    mutating func remove(_ index: Int) {
        precondition(entries[index].contention.isIdle, "a contention is left idle")
        endWatch(index)
        if entries[index].contention.hasRivals { rivalled -= 1 }
        indices[entries[index].contention.key] = nil
        entries[index] = Entry(contention: Contention(key: Self.noKey))
        free.append(index)
    }

    var census: Census {
        entries.reduce(into: Census()) { census, entry in
            let contention = entry.contention
            census.contenders += contention.queue.count + (contention.front == nil ? 0 : 1)
            census.lostLeases += contention.lostLeases
            if contention.hasRivals { census.rivalled += 1 }
            if contention.front == nil, !contention.queue.isEmpty { census.queuesWithoutFront += 1 }
            if let watch = contention.watch { census.subscribed = census.subscribed.union(watch.value.asked) }
        }
    }

    // MARK: Inputs

    /// Applies an input to a contention. This is the only way to change one.
    @inline(__always)
    mutating func apply(
        _ input: Contention.Input, to index: Int, _ context: Contention.Context, at moment: inout Moment,
        into steps: inout [Contention.Step]
    ) {
        if case .joined = input { entries[index].uses += 1 }
        let hadRivals = entries[index].contention.hasRivals
        entries[index].contention.on(input, context, at: &moment, into: &steps)
        if entries[index].contention.hasRivals != hadRivals { rivalled += hadRivals ? -1 : 1 }
        if entries[index].contention.isWatched, entries[index].watchedIndex < 0 {
            entries[index].watchedIndex = watched.count
            watched.append(index)
            if entries[index].contention.key.isList { addLists(index) }
        }
    }

    var hasVacated: Bool { !vacated.isEmpty }

    mutating func scheduleAdvance(_ index: Int) { vacated.append(id(of: index)) }

    mutating func popVacated() -> Int? {
        while let id = vacated.popLast() {
            if let index = index(of: id) { return index }
        }
        return nil
    }

    // MARK: Watches

    mutating func markSubscribing(_ index: Int, _ node: Int) { entries[index].contention.markSubscribing(node) }

    private mutating func endWatch(_ index: Int) {
        let position = entries[index].watchedIndex
        guard position >= 0 else { return }
        if entries[index].contention.key.isList { removeLists(index) }
        let last = watched.removeLast()
        if last != index {
            watched[position] = last
            entries[last].watchedIndex = position
        }
    }

    // MARK: Lists of names

    private mutating func addLists(_ index: Int) {
        for name in entries[index].contention.key.names { lists[name, default: []].append(index) }
    }

    private mutating func removeLists(_ index: Int) {
        for name in entries[index].contention.key.names {
            lists[name]?.removeAll { $0 == index }
            if lists[name]?.isEmpty == true { lists[name] = nil }
        }
    }

    /// The contentions with a watch that want this name, and others with it.
    func lists(with name: ResourceKey) -> [Int] { lists.isEmpty ? [] : lists[name] ?? [] }

    /// Whether another contention listens to the channel of this name.
    func isHeard(_ name: ResourceKey, besides index: Int) -> Bool {
        if let other = self.index(of: name), other != index, entries[other].contention.isWatched { return true }
        return lists[name]?.contains { $0 != index } ?? false
    }

    /// Whether others wait for any name of the resource. Other contentions of this process count too.
    ///
    /// - Parameters:
    ///   - subscribers: The number of connections that listen on a node, over all names.
    ///   - isOurs: Whether this contention is among them.
    func hasRivals(_ index: Int, _ subscribers: Int, isOurs: Bool) -> Bool {
        let key = entries[index].contention.key
        guard key.isList || !lists.isEmpty else { return subscribers > (isOurs ? 1 : 0) }
        let names = key.names
        return subscribers > (isOurs ? names.count : 0) || names.contains { isHeard($0, besides: index) }
    }

    // MARK: Lingering

    /// When ``popLingering(at:)`` next returns something.
    var deadline: Instant { lingering.first?.until ?? .distantFuture }

    mutating func linger(_ index: Int, until: Instant) {
        precondition(entries[index].contention.isIdle, "only an idle contention lingers")
        lingering.append(Lingering(id: id(of: index), uses: entries[index].uses, until: until))
    }

    /// The next contention whose time is over and that was not used since.
    mutating func popLingering(at now: Instant) -> Int? {
        while let first = lingering.first, first.until <= now {
            _ = lingering.popFirst()
            if let index = index(of: first.id), self[index].isIdle, entries[index].uses == first.uses { return index }
        }
        return nil
    }
}
