import RedlockCommandSupport
import RedlockPlatform
import RedlockText

/// One scripted action of a client, as the user writes it: `TIME client N VERB [PARAMETER VALUE]...`.
struct StepDescription: Sendable {
    typealias Step = FaultSchedule.Step

    static let manual = """
        With steps, clients do only what the script says:
            --at '1s client 1 acquires'   options: lock N, ttl TIME, wait TIME,
                                          renew on|off, max-hold TIME, attempts N
            --at '2s client 1 writes'     checks its lease, and writes `after TIME`
            --at '3s client 1 extends'    option: ttl TIME
            --at '4s client 1 releases'   or `cancels`, while it waits
        A client has one request at a time. While it waits or holds a lock, it skips
        `acquires`; without a lock, it skips `writes`, `extends` and `releases`.
        """

    private static let parameters: [Step.Action: [String]] = [
        .acquire: ["lock", "ttl", "wait", "renew", "max-hold", "attempts"], .extend: ["ttl"], .write: ["after"],
    ]

    let text: String

    /// Nil if the line is a fault, in which the verb comes before the subject.
    init?(_ text: String) {
        guard text.split(separator: " ").dropFirst().first == "client" else { return nil }
        self.text = text
    }

    private var words: [String] { text.split(separator: " ").map(String.init) }

    func time() throws -> Int64 { try SettingValue(name: "--at '\(text)': the time", text: words[0]).time() }

    func step(in options: SimulationOptions) throws -> Step {
        let words = words
        guard words.count >= 4, words.count.isMultiple(of: 2),
            let action = Step.Action.allCases.first(where: { $0.verb == words[3] })
        else {
            throw UsageError(
                "--at '\(text)' is not a step; use a form like '1s client 2 acquires wait 5s'. A client "
                    + Step.Action.allCases.map(\.verb).alternatives)
        }
        let known = Self.parameters[action, default: []] + ["worker"]
        var given = ["client": words[2]]
        for index in stride(from: 4, to: words.count, by: 2) {
            guard known.contains(words[index]), given.updateValue(words[index + 1], forKey: words[index]) == nil else {
                throw UsageError("--at '\(text)': \(action.verb) takes only \(known.alternatives), each once")
            }
        }
        let values = Self.defaults(in: options).merging(given) { $1 }
        func value(_ key: String) -> SettingValue {
            SettingValue(name: "--at '\(text)': `\(key)`", text: values[key, default: ""])
        }

        let client = try value("client").integer(in: 1...options.clients) - 1
        let worker = try value("worker").integer(in: 1...options.workersPerClient) - 1
        var step = Step(action, at: try time(), worker: client * options.workersPerClient + worker)
        step.resource = try value("lock").integer(in: 1...options.resources) - 1
        step.ttl = try value("ttl").time(atLeast: 3 * Format.millisecond, or: ["0s": 0])
        step.wait = try Notation.duration.read(value("wait"))
        step.autoRenew = try value("renew").isOn() && action == .acquire
        step.maximumHold = try value("max-hold").time()
        step.maximumAttempts = try value("attempts").integer(in: 0...1_000)
        step.delay = try value("after").time()
        return step
    }

    /// The line that gives this step.
    init(_ step: Step, in options: SimulationOptions) {
        let (client, worker) = step.worker.quotientAndRemainder(dividingBy: options.workersPerClient)
        let values: KeyValuePairs = [
            "worker": String(worker + 1), "lock": String(step.resource + 1), "ttl": Format.argument(step.ttl),
            "wait": Notation.duration.write(step.wait), "renew": Notation.onOff.write(step.autoRenew),
            "max-hold": Format.argument(step.maximumHold), "attempts": String(step.maximumAttempts),
            "after": Format.argument(step.delay),
        ]
        let known = Self.parameters[step.action, default: []] + ["worker"]
        let parameters = values.filter { known.contains($0) && Self.defaults(in: options)[$0] != $1 }.map {
            " \($0) \($1)"
        }
        text = "\(Format.argument(step.at)) \(client: client) \(step.action.verb)" + parameters.joined()
    }

    private static func defaults(in options: SimulationOptions) -> [String: String] {
        [
            "worker": "1", "lock": "1", "ttl": "0s", "wait": "0s",
            "renew": Notation.onOff.write(options.autoRenewing > 0), "max-hold": "0s", "attempts": "0", "after": "0s",
        ]
    }
}

extension FaultSchedule.Step.Action {
    var verb: String { rawValue + "s" }
}
