import RedlockCommandSupport
import RedlockPlatform
import RedlockText

/// A fault as the user writes it: `TIME VERB node|zone|client WHICH [PARAMETER VALUE]...`. ``FaultSyntax`` lists the
/// verbs.
package struct FaultDescription: Sendable {
    package static let timings = ["at", "every"]
    /// The most faults that one line may cause in a run.
    static let occurrenceLimit = 2_000
    /// Nodes are assigned to the zones in turn, so a fault of a zone fits any number of nodes.
    private static let zoneCount = 3

    static let options = [
        Option("at", value: .text("FAULT"), help: "a fault, such as '10s kill node 2 for 5s'; repeatable"),
        Option(
            "every", value: .text("FAULT"), help: "a fault that recurs at random; `redlock-sim help faults` lists all"),
    ]

    /// `at` or `every`.
    private var timing: String
    private var time: String
    private(set) var verb: String
    /// `node` or `client`.
    private let subject: String
    /// The values as they were written, including those of `node` and `client`.
    private var parameters: [String: String] = [:]
    /// What the numbers of the parameter `node` count: `node` or `zone`.
    private var nodeUnit = "node"
    /// The line as it was typed, for errors.
    private let quoted: String

    init(timing: String, text: String) throws {
        var words = text.replacing("without data", with: "data without").replacing("with data", with: "data with")
            .split(separator: " ").filter { $0 != "from" }
            .map { ["nodes": "node", "zones": "zone", "clients": "client"][$0, default: String($0)] }
        nodeUnit = words.contains("zone") ? "zone" : "node"
        words.replace(["zone"], with: ["node"])
        if words.dropFirst(2).first == "holder" { words.insert("client", at: 2) }
        quoted = "--\(timing) '\(text)'"
        guard words.count >= 4, words.count.isMultiple(of: 2) else {
            throw UsageError(
                "--\(timing) '\(text)' is not a fault; use a form like '10s kill node 2 for 5s', and see `redlock-sim help faults`"
            )
        }
        self.timing = timing
        time = words[0]
        verb = words[1]
        subject = words[2]
        for index in stride(from: 2, to: words.count, by: 2) {
            guard parameters.updateValue(words[index + 1], forKey: words[index]) == nil else {
                let hint =
                    words[index] == subject
                    ? "; only clients and nodes talk to each other, as in 'partition client 1 from node 4,5'" : ""
                throw UsageError("--\(timing) '\(text)' has `\(words[index])` twice\(hint)")
            }
        }
    }

    var killsClients: Bool { verb == "kill" && subject == "client" }

    var line: RunDescription.Line {
        let others = parameters.filter { $0.key != subject }.map { key, value in
            ["node": "from node \(value)", "client": "from client \(value)", "data": "\(value) data"][
                key, default: "\(key) \(value)"]
        }
        let words =
            [time, verb, subject, parameters[subject, default: ""]] + others.filter { $0.hasPrefix("from") }
            + others.filter { !$0.hasPrefix("from") }.sorted()
        return (timing, words.joined(separator: " ").replacing(" node ", with: " \(nodeUnit) "))
    }

    /// One part, as it was written; nil if it was left out.
    func part(_ key: String) -> String? {
        [timing: time, "fault": verb, "zone": parameters["node"]][key, default: parameters[key]]
    }

    /// Replaces one part, for an experiment: the time, the verb (`fault`) or a parameter.
    mutating func set(_ key: String, to value: String) {
        switch key {
        case timing: time = value
        case "fault": verb = value
        case "node", "zone":
            nodeUnit = key
            parameters["node"] = value
        default: parameters[key] = value
        }
    }

    /// The syntax of the verb. Throws if the subject or a parameter does not fit it.
    private func syntax() throws -> (syntax: FaultSyntax, kind: Fault.Kind) {
        guard let syntax = FaultSyntax.all.first(where: { $0.verb == verb }) else {
            throw UsageError("\(quoted): unknown fault '\(verb)'; use \(FaultSyntax.all.map(\.verb).alternatives)")
        }
        guard let kind = syntax.kinds[subject] else {
            throw UsageError(
                "\(quoted): \(verb) needs a \(syntax.kinds.keys.sorted().alternatives), as in '\(syntax.example)'")
        }
        let known = Set(syntax.parameters.keys).union([subject]).sorted()
        if let unused = parameters.keys.sorted().first(where: { !known.contains($0) }) {
            let names = known.map { "`\($0)`" }.alternatives
            throw UsageError("\(quoted): \(verb) does not take `\(unused)`, only \(names), as in '\(syntax.example)'")
        }
        return (syntax, kind)
    }

    /// A parameter or its default; nil if this fault has no such parameter.
    private func value(_ key: String) throws -> SettingValue? {
        let syntax = try syntax().syntax
        guard let text = parameters[key] ?? syntax.parameters[key] else { return nil }
        guard !text.isEmpty else { throw UsageError("\(quoted): `\(key)` is missing, as in '\(syntax.example)'") }
        return SettingValue(name: "\(quoted): `\(key.replacing("node", with: nodeUnit))`", text: text)
    }
}

// MARK: - When and where

extension FaultDescription {
    private var timeValue: SettingValue { SettingValue(name: "\(quoted): the time", text: time) }

    /// How long a run must be for this fault to end, or to recur five times on average; in nanoseconds.
    func timeNeeded() throws -> Int64 {
        guard timing == "at" else { return try 5 * timeValue.time() }
        return try timeValue.timeRange().upperBound + (value("for")?.timeRange(or: ["forever": 0]).upperBound ?? 0)
    }

    /// Makes the random choices. Each result has one time and one length, and names its nodes and clients.
    ///
    /// The times do not depend on the lock or the workload, so all cells of an experiment meet the same faults.
    func occurrences(
        in options: SimulationOptions, until end: Int64, seed: UInt64, stream: Int
    ) throws -> [(at: Int64, fault: FaultDescription)] {
        // A mistake is refused for every seed, even if the fault never happens.
        var lengths = Randomness(seed: seed, purpose: .experiment, index: stream, epoch: -1)
        var widest = try drawingLength(using: &lengths)
        widest.time = "0s"
        widest.parameters = widest.parameters.mapValues { ["any", "each"].contains($0) ? "all" : $0 }
        _ = try widest.fault(in: options)

        let counts = [(key: "node", count: nodeUnits(in: options)), (key: "client", count: options.clients)]
        var sources = [self]
        for (key, count) in counts where parameters[key] == "each" {
            sources = sources.flatMap { source in (1...count).map { source.with(key, number: Int64($0)) } }
        }
        return try sources.enumerated().flatMap { index, source in
            var random = Randomness(seed: seed, purpose: .experiment, index: stream, epoch: index)
            return try times(in: options, until: end, atMost: Self.occurrenceLimit / sources.count, using: &random).map
            { time in
                var fault = try source.drawingLength(using: &lengths)
                fault.timing = "at"
                fault.time = Format.argument(time)
                for (key, count) in counts where parameters[key] == "any" {
                    fault = fault.with(key, number: random.within(1...Int64(count)))
                }
                return (time, fault)
            }
        }
    }

    /// How many nodes or zones there are to choose from.
    private func nodeUnits(in options: SimulationOptions) -> Int { nodeUnit == "zone" ? Self.zoneCount : options.nodes }

    private func drawingLength(using random: inout Randomness) throws -> FaultDescription {
        guard let length = try value("for"), length.text.contains("..") else { return self }
        var fault = self
        fault.parameters["for"] = Format.argument(random.time(in: try length.timeRange()))
        return fault
    }

    private func with(_ key: String, number: Int64) -> FaultDescription {
        var fault = self
        fault.parameters[key] = String(number)
        return fault
    }

    private func times(
        in options: SimulationOptions, until end: Int64, atMost limit: Int, using random: inout Randomness
    ) throws -> [Int64] {
        guard timing == "every" else {
            let range = try timeValue.timeRange()
            guard range.upperBound < end || options.load == nil else {
                throw UsageError("\(quoted) is after the end of the run; raise --duration")
            }
            return [random.time(in: range)]
        }
        let mean = try timeValue.time(atLeast: Format.millisecond)
        guard end / mean <= limit else {
            throw UsageError("\(quoted) causes more than \(Self.occurrenceLimit) faults; lower --duration")
        }
        return random.poissonTimes(meanInterval: mean, until: end).map { $0 / Format.millisecond * Format.millisecond }
    }
}

extension Randomness {
    /// Draws in steps of a millisecond, so that the result is easy to read.
    fileprivate mutating func time(in range: ClosedRange<Int64>) -> Int64 {
        range.lowerBound + within(0...(range.upperBound - range.lowerBound) / Format.millisecond) * Format.millisecond
    }
}

// MARK: - What

extension FaultDescription {
    private enum Data: String, CaseIterable {
        case with
        case without
    }

    /// The fault of a description that has no random choice left.
    func fault(in options: SimulationOptions) throws -> Fault {
        let (syntax, kind) = try syntax()
        var fault = Fault(
            try value("data")?.choice() == Data.without ? .restartWithoutData : kind, at: try timeValue.time())
        let units = nodeUnits(in: options)
        let hint = "the nodes are spread over \(Self.zoneCount) zones, so `zone 1` works with any number of nodes"
        fault.nodes = try indices("node", count: units, hint: hint).flatMap {
            stride(from: $0, to: options.nodes, by: units)
        }
        fault.clients = try indices("client", count: options.clients, hint: "--clients")
        if options.load != nil, let store = fault.nodes.map(options.store).first(where: { !syntax.stores.contains($0) })
        {
            throw UsageError(
                "\(quoted): \(verb) applies to \(syntax.stores.map(\.rawValue).alternatives), not to \(store)")
        }
        if let length = try value("for").map(Notation.duration.read) {
            // Only a fault with a duration has an end.
            fault.duration = max(length, 1_000)
        }
        for value in try Self.amountKeys.compactMap(value) {
            fault.amount = try kind.amountNotation(in: options).read(value)
        }
        for value in try Self.textKeys.compactMap(value) {
            guard let text = kind.texts.first(where: { $0.firstWord == value.text }) else {
                throw value.error(expected: kind.texts.map(\.firstWord).alternatives)
            }
            fault.text = text
        }
        fault.direction = try value("direction")?.choice() ?? .both
        return fault
    }

    /// The parameters that can hold a fault's `amount`, and its `text`. No verb has two of either.
    private static let amountKeys = ["by", "lag", "age", "lock", "to"]
    private static let textKeys = ["with", "policy"]

    /// Empty for the holder; see ``Fault/awaitsHolder``.
    private func indices(_ key: String, count: Int, hint: String) throws -> [Int] {
        guard let value = try value(key), (key, value.text) != ("client", "holder") else { return [] }
        return try value.indices(count: count, expected: "all, any, each, or numbers from 1 to \(count) (\(hint))")
    }

    /// The line that gives this fault.
    init(_ fault: Fault, in options: SimulationOptions) {
        let kind = fault.kind == .restartWithoutData ? .restart : fault.kind
        guard let syntax = FaultSyntax.all.first(where: { $0.kinds.values.contains(kind) }) else {
            preconditionFailure("\(kind) has no verb")
        }
        var values = [
            "node": Notation.indices().write(fault.nodes),
            "client": fault.awaitsHolder ? "holder" : Notation.indices().write(fault.clients),
            "for": Notation.duration.write(fault.duration),
            "data": fault.kind == .restartWithoutData ? "without" : "with",
            "direction": fault.direction.rawValue,
        ]
        for key in Self.amountKeys { values[key] = kind.amountNotation(in: options).write(fault.amount) }
        for key in Self.textKeys { values[key] = fault.text.firstWord }
        timing = "at"
        time = Format.argument(fault.at)
        verb = syntax.verb
        quoted = fault.sentence
        subject = kind.target == .node ? "node" : "client"
        parameters = values.filter { key, value in syntax.parameters[key, default: value] != value }
        parameters[subject] = values[subject]
        // A reader should not have to know how long a fault lasts by default.
        if !kind.isInstant { parameters["for"] = values["for"] }
    }
}

extension Fault.Kind {
    fileprivate func amountNotation(in options: SimulationOptions) -> Notation<Int64> {
        switch unit {
        case .partsPerBillion: .clockRate
        case .perMille: .percentage(in: 0...(self == .loss ? 90 : 100))
        case .resource:
            Notation(read: { Int64(try $0.integer(in: 1...options.resources) - 1) }, write: { String($0 + 1) })
        case .fencingCounter: Notation(read: { Int64(try $0.integer(in: 1...Int.max)) }, write: { String($0) })
        case .time, nil: .time(atLeast: mayBeNegative ? -Load.forever : 0)
        }
    }

    /// The values that its `text` can have. A description names one by its first word.
    fileprivate var texts: [String] {
        switch self {
        case .persist: SimulationOptions.Persistence.allCases.map(\.rawValue)
        case .evict: Fault.EvictionPolicy.allCases.map(\.rawValue)
        case .garbleInfo: Fault.HandshakeDefect.allCases.map(\.rawValue)
        default: FaultSchedule.errors
        }
    }
}

extension String {
    fileprivate var firstWord: String { String(prefix { $0 != " " }) }
}
