extension Fault {
    /// The fault as a label, without its time: `node 2 killed for 3 s`.
    package var sentence: String {
        let clients = awaitsHolder ? "the holder" : Self.list("client", indices: clients)
        let nodes = Self.list("node", indices: nodes)
        let who = kind.target == .client ? clients : nodes
        let time = duration == Load.forever ? "the rest of the run" : Format.length(duration)
        let size = Format.length(abs(amount))
        let percent = "\(Format.decimal(amount, per: 10)) %"
        let lock = "lock \(Format.letter(Int(abs(amount) % 26)))"
        return switch kind {
        case .nodeKill, .clientCrash: "\(who) killed for \(time)"
        case .nodeRestart: "\(who) restarted with data, down for \(time)"
        case .nodeWipe: "\(who) restarted without data, down for \(time)"
        case .nodePowerLoss: "\(who) without power for \(time)"
        case .nodePause, .clientPause: "\(who) paused for \(time)"
        case .nodeSlow: "\(who) slowed by \(size) per command for \(time)"
        case .fsyncStall: "\(who) slowed by \(size) per write for \(time)"
        case .nodeErrors: "\(who) replying \(text.prefix { $0 != " " }) for \(time)"
        case .nodeClockJump, .clientClockJump: "clock of \(who) set \(amount < 0 ? "back" : "forward") by \(size)"
        case .nodeClockRate, .clientClockRate:
            "clock of \(who) \(Format.decimal(abs(amount), per: 10_000_000)) % \(amount < 0 ? "slow" : "fast") for \(time)"
        case .nodeClockStrobe: "clock of \(who) jumping by \(size) and back for \(time)"
        case .nodeFlush: "\(who) flushed"
        case .nodeEvict: "\(lock) evicted from \(who)"
        case .nodeFailover, .nodeSlowFailover: "failover of \(who) taking \(time), replica \(size) behind"
        case .nodeDeposed: "switchover of \(who), replica \(size) behind, old primary serving for \(time)"
        case .nodeReplica: "failover of \(who), replica \(size) behind and read-only for \(time)"
        case .nodeBadCounter: "fencing counters of \(who) set to \(amount) for \(time)"
        case .nodeForgetCounters: "fencing counters older than \(size) deleted from \(who)"
        case .nodeSettings: "persistence of \(who) set to \(text) for \(time)"
        case .nodeInfoDenied: "INFO denied on \(who) for \(time)"
        case .nodeMemory: "\(who) out of memory (\(text)) at \(percent) of commands for \(time)"
        case .nodeHandshake: "wrong INFO (\(text)) from \(who) for \(time)"
        case .nodeRestore: "\(who) restored from a snapshot \(size) old"
        case .scriptFlush: "scripts of \(who) flushed"
        case .clientSuspend: "machine of \(who) suspended for \(time)"
        case .clientShutdown: "\(who) shut down for \(time)"
        case .clientStop: "virtual machine of \(who) stopped for \(time), clock corrected \(size) later"
        case .clientBreak: "\(lock) inspected from \(who), and broken \(time) later"
        case .linkDelay: "round trips between \(clients) and \(nodes) about \(size) longer for \(time)"
        case .linkLoss: "\(percent) of messages between \(clients) and \(nodes) lost for \(time)"
        case .linkReset: "connections between \(clients) and \(nodes) reset"
        case .dialsFail: "new connections from \(clients) to \(nodes) failing for \(time)"
        case .partition:
            "\(clients) cut off from \(nodes) for \(time)"
                + [.toNode: " (commands only)", .toClient: " (replies only)"][direction, default: ""]
        }
    }

    static func list(_ noun: String, indices: [Int]) -> String {
        "\(noun)\(indices.count == 1 ? "" : "s") " + indices.map { String($0 + 1) }.joined(separator: ",")
    }
}
