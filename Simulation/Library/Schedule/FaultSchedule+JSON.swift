package import RedlockJSON

// Schedules as JSON: whole microseconds, keys in a fixed order, and no unknown keys.

extension FaultSchedule {
    package static let schema = "redlock-sim/schedule"
    package static let version: Int64 = 1

    package var json: JSON {
        .record([
            "schema": .string(Self.schema), "version": .number(Self.version),
            // Seeds above 2^63 are written as the negative number with the same bits.
            "seed": .number(Int64(bitPattern: seed)),
            "mutant": mutant.map { .string($0) },
            "options": options.json,
            "heal_us": .number(healAt / 1_000), "end_us": .number(endAt / 1_000),
            "faults": .array(faults.map(\.json)),
            "script": script.isEmpty ? nil : .array(script.map(\.json)),
        ])
    }

    /// Reads a schedule, and checks that every word and number in it is valid.
    package init(json: JSON) throws(ScheduleError) {
        let record = try JSONRecord(
            json, subject: "the schedule",
            keys: ["schema", "version", "seed", "mutant", "options", "heal_us", "end_us", "faults", "script"])
        guard try record.string("schema") == Self.schema else {
            throw ScheduleError("the schema is not \"\(Self.schema)\"")
        }
        let version = try record.number("version", in: 1...Int64.max)
        guard version <= Self.version else {
            throw ScheduleError("the schema's version is \(version); this program knows versions up to \(Self.version)")
        }
        self.init(seed: UInt64(bitPattern: try record.number("seed", in: Int64.min...Int64.max)))
        if let name = try record.optionalString("mutant") {
            guard Mutant.named(name) != nil else { throw .unknown("mutant", word: name, among: Mutant.names) }
            mutant = name
        }
        options = try SimulationOptions(json: try record.value("options"))
        healAt = try record.time("heal_us")
        endAt = try record.time("end_us")
        for element in try record.array("faults", atMost: 10_000) { faults.append(try Fault(json: element, options)) }
        if record.has("script") {
            for element in try record.array("script", atMost: 10_000) {
                script.append(try Step(json: element, options: options))
            }
        }
        faults.sort { $0.at < $1.at }
    }
}

extension Fault {
    private static let keys = [
        "at_us", "kind", "clients", "nodes", "for_us", "amount_us", "rate_ppb", "per_mille", "resource",
        "fencing_number", "text", "direction",
    ]
    var json: JSON {
        let unit = kind.unit
        return .record([
            "at_us": .number(at / 1_000), "kind": .string(kind.rawValue),
            "clients": kind.target == .node ? nil : .array(clients.map { JSON($0) }),
            "nodes": kind.target == .client ? nil : .array(nodes.map { JSON($0) }),
            "for_us": kind.isInstant ? nil : .number(duration / 1_000),
            "amount_us": unit == .time ? .number(amount / 1_000) : nil,
            "rate_ppb": unit == .partsPerBillion ? .number(amount) : nil,
            "per_mille": unit == .perMille ? .number(amount) : nil,
            "resource": unit == .resource ? .number(amount) : nil,
            "fencing_number": unit == .fencingCounter ? .number(amount) : nil,
            "text": kind.hasText ? .string(text) : nil,
            "direction": kind == .partition ? .string(direction.rawValue) : nil,
        ])
    }

    init(json: JSON, _ options: SimulationOptions) throws(ScheduleError) {
        let record = try JSONRecord(json, subject: "a fault", keys: Self.keys)
        let kind: Kind = try record.word("kind", subject: "fault")
        self.init(kind, at: try record.time("at_us"))
        // A fault uses exactly the keys that it writes.
        _ = try JSONRecord(json, subject: "the fault \(kind.rawValue)", keys: Self.keys.filter { self.json[$0] != nil })
        if kind.target != .node { clients = try record.indices("clients", of: "client", below: options.clients) }
        if kind.target != .client { nodes = try record.indices("nodes", of: "node", below: options.nodes) }
        if !kind.isInstant { duration = try record.time("for_us") }
        let sign: Int64 = kind.mayBeNegative ? -1 : 0
        switch kind.unit {
        case .time:
            amount = try record.number("amount_us", in: sign * ScheduleError.longest...ScheduleError.longest) * 1_000
        case .partsPerBillion: amount = try record.number("rate_ppb", in: -999_999_999...9_000_000_000)
        case .perMille: amount = try record.number("per_mille", in: 0...1_000)
        case .resource: amount = try record.number("resource", in: 0...Int64(options.resources - 1))
        case .fencingCounter: amount = try record.number("fencing_number", in: 1...Int64.max)
        case nil: break
        }
        if kind.hasText { text = try record.string("text") }
        if kind == .nodeMemory { let _: EvictionPolicy = try record.word("text", subject: "eviction policy") }
        if kind == .nodeSettings {
            let _: SimulationOptions.Persistence = try record.word("text", subject: "persistence")
        }
        if kind == .nodeHandshake { let _: HandshakeDefect = try record.word("text", subject: "defect of a handshake") }
        if kind == .partition, record.has("direction") {
            direction = try record.word("direction", subject: "direction")
        }
    }
}

extension FaultSchedule.Step {
    var json: JSON {
        .record([
            "at_us": .number(at / 1_000), "worker": JSON(worker), "do": .string(action.rawValue),
            "resource": resource == 0 ? nil : JSON(resource), "ttl_us": ttl == 0 ? nil : .number(ttl / 1_000),
            "wait_us": wait == 0 ? nil : .number(wait / 1_000),
            "maximum_hold_us": maximumHold == 0 ? nil : .number(maximumHold / 1_000),
            "maximum_attempts": maximumAttempts == 0 ? nil : JSON(maximumAttempts),
            "delay_us": delay == 0 ? nil : .number(delay / 1_000),
            "auto_renew": autoRenew ? true : nil,
        ])
    }

    init(json: JSON, options: SimulationOptions) throws(ScheduleError) {
        let record = try JSONRecord(
            json, subject: "a step",
            keys: [
                "at_us", "worker", "do", "resource", "ttl_us", "wait_us", "maximum_hold_us", "maximum_attempts",
                "delay_us", "auto_renew",
            ])
        self.init(
            try record.word("do", subject: "step"), at: try record.time("at_us"),
            worker: Int(try record.number("worker", in: 0...Int64(options.workers - 1))))
        resource = Int(try record.optionalNumber("resource", in: 0...Int64(options.resources - 1)) ?? 0)
        ttl = try record.optionalTime("ttl_us") ?? 0
        wait = try record.optionalTime("wait_us") ?? 0
        maximumHold = try record.optionalTime("maximum_hold_us") ?? 0
        maximumAttempts = Int(try record.optionalNumber("maximum_attempts", in: 0...1_000) ?? 0)
        delay = try record.optionalTime("delay_us") ?? 0
        autoRenew = try record.optionalBool("auto_renew") ?? false
    }
}
