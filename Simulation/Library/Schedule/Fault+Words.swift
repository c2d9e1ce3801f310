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
        case .killNode, .killClient: "\(who) killed for \(time)"
        case .restart: "\(who) restarted with data, down for \(time)"
        case .restartWithoutData: "\(who) restarted without data, down for \(time)"
        case .powerOff: "\(who) without power for \(time)"
        case .pauseNode, .pauseClient: "\(who) paused for \(time)"
        case .slow: "\(who) slowed by \(size) per command for \(time)"
        case .slowDisk: "\(who) slowed by \(size) per write for \(time)"
        case .slowAccept: "\(who) slowed by \(size) per new connection for \(time)"
        case .fail: "\(who) replying \(text.prefix { $0 != " " }) for \(time)"
        case .skewNode, .skewClient: "clock of \(who) set \(amount < 0 ? "back" : "forward") by \(size)"
        case .driftNode, .driftClient:
            "clock of \(who) \(Format.decimal(abs(amount), per: 10_000_000)) % \(amount < 0 ? "slow" : "fast") for \(time)"
        case .strobe: "clock of \(who) jumping by \(size) and back for \(time)"
        case .flush: "\(who) flushed"
        case .delete: "\(lock) deleted from \(who)"
        case .promote, .failover: "failover of \(who) taking \(time), replica \(size) behind"
        case .switchover: "switchover of \(who), replica \(size) behind, old primary serving for \(time)"
        case .demote: "failover of \(who), replica \(size) behind and read-only for \(time)"
        case .setCounters: "fencing counters of \(who) set to \(amount) for \(time)"
        case .forgetCounters: "fencing counters older than \(size) deleted from \(who)"
        case .persist: "persistence of \(who) set to \(text) for \(time)"
        case .hideInfo: "INFO denied on \(who) for \(time)"
        case .evict: "\(who) out of memory (\(text)) at \(percent) of commands for \(time)"
        case .garbleInfo: "wrong INFO (\(text)) from \(who) for \(time)"
        case .restore: "\(who) restored from a snapshot \(size) old"
        case .flushScripts: "scripts of \(who) flushed"
        case .suspend: "machine of \(who) suspended for \(time)"
        case .shutdown: "\(who) shut down for \(time)"
        case .freeze: "virtual machine of \(who) stopped for \(time), clock corrected \(size) later"
        case .breakLock: "\(lock) inspected from \(who), and broken \(time) later"
        case .delay: "round trips between \(clients) and \(nodes) about \(size) longer for \(time)"
        case .loss: "\(percent) of messages between \(clients) and \(nodes) lost for \(time)"
        case .reset: "connections between \(clients) and \(nodes) reset"
        case .blockDials: "new connections from \(clients) to \(nodes) failing for \(time)"
        case .partition:
            "\(clients) cut off from \(nodes) for \(time)"
                + [.toNode: " (commands only)", .toClient: " (replies only)"][direction, default: ""]
        }
    }

    static func list(_ noun: String, indices: [Int]) -> String {
        "\(noun)\(indices.count == 1 ? "" : "s") " + indices.map { String($0 + 1) }.joined(separator: ",")
    }
}
