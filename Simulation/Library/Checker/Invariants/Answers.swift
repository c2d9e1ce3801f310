import RedlockCore

/// Checks that no request is answered twice, and that every answer and every attempt belongs to a pending request.
struct Answers: Monitor {
    /// The number of pending `extend` calls of each caller.
    private var extensions: [Int: Int] = [:]

    mutating func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        guard case .before(let record) = event else { return }
        func expect(_ condition: Bool, of caller: Int, else deed: String) {
            findings.expect(condition, .answers, else: "\(client: run.callers[caller].client) \(deed)")
        }
        switch record {
        case .granted(let caller, _, let attempt, _, _, _):
            expect(
                run.callers[caller].phase == .waiting, of: caller,
                else: "was granted a lock that it was not waiting for")
            expect(attempt >= 0, of: caller, else: "was granted a lock without an attempt")
        case .refused(let caller, _, _, _):
            expect(
                run.callers[caller].phase == .waiting, of: caller,
                else: "was refused a lock that it was not waiting for")
        case .extensionAsked(let caller): extensions[caller, default: 0] += 1
        case .extensionAnswered(let caller):
            extensions[caller, default: 0] -= 1
            expect(extensions[caller, default: 0] >= 0, of: caller, else: "got two answers to one extension")
        case .attempt(let client, let names, _, _):
            let resource = run.options.representative(names[0])
            findings.expect(
                run.callers.contains { $0.client == client && $0.waits(for: resource) }, .answers,
                else: "\(client: client) sent an acquire that no request asked for")
        default: break
        }
    }
}
