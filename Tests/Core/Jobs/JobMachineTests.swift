import RedlockJobs
import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// Holders of one job on three nodes. Each request reaches only the nodes that the test names.
@Suite(.throttled(.computation))
final class JobMachineTests {
    private var stores = Array(repeating: StoredKeys(), count: 3)

    private func holder(of run: String) -> JobMachine {
        JobMachine(
            RunRequest(Run(name: run), attempts: 9, retryDelay: 0, retention: 1_000), lock: [1],
            holder: .init(name: "", lease: ""), quorum: Quorum(nodes: 3), at: 0)
    }

    @discardableResult
    private func send(_ request: AdminRequest, to nodes: [Int]) -> [AdminRequest.Answers] {
        var answers: [AdminRequest.Answers] = []
        play { script in
            let id = script.adminRequest(request)
            for node in 0..<3 {
                for command in request.commands {
                    script.reply(
                        node,
                        nodes.contains(node) ? self.stores[node].execute(command, on: -1, at: 0).answer : .error("BUSY")
                    )
                }
            }
            answers = script.answers(id) ?? []
        }
        return answers
    }

    /// Asks the nodes until the machine wants something else. Returns whether that is to work.
    @discardableResult
    private func drive(_ machine: inout JobMachine, on nodes: [Int]) -> Bool {
        while true {
            switch machine.receive(send(machine.nodeRequest, to: nodes)) {
            case .askNodes: continue
            case .work: return true
            case .retry, .decline, .release: return false
            }
        }
    }

    private func succeed(_ run: String, on nodes: [Int]) {
        var machine = holder(of: run)
        #expect(drive(&machine, on: nodes))
        machine.finish(.succeeded, at: 0)
        drive(&machine, on: nodes)
    }

    private var record: JobRecord {
        let keys = [RecordKey.job([1])]
        return RecordReading(of: keys, from: send(RecordReading.request(for: keys), to: [0, 1, 2])).records[0]
    }

    @Test("The newest record of a quorum decides")
    func newest() {
        succeed("a", on: [0, 1])
        var next = holder(of: "a")
        #expect(!drive(&next, on: [1, 2]))
    }

    @Test("A run stays done after a later run, and checking that needs no write")
    func earlierRun() {
        succeed("a", on: [0, 1, 2])
        succeed("b", on: [0, 1, 2])
        var again = holder(of: "a")
        let action = again.receive(send(.send(again.nodeRequest.commands), to: [0, 1, 2]))
        if case .decline(.done) = action {} else { Issue.record("\(action)") }
    }

    @Test("The record of a job is written back without an expiry")
    func writeBack() {
        succeed("a", on: [0, 1])
        let keys = [RecordKey.job([1])]
        let writes = RecordReading(of: keys, from: send(RecordReading.request(for: keys), to: [1, 2])).writeBacks
        if case .write(_, milliseconds: nil) = writes.first?.operation {} else { Issue.record("\(writes)") }
    }

    @Test("Only the keys of records belong to a job")
    func keys() {
        let keys = [RecordKey.job([1]), RecordKey.run("a@b", of: [1]), Array("a@b".utf8)]
        #expect(keys.map(RecordKey.lock) == [[1], [1], nil])
    }

    @Test("A run's late outcome does not overwrite the next holder's attempt in the job record")
    func lateOutcome() {
        var first = holder(of: "a")
        drive(&first, on: [0, 1, 2])
        var second = holder(of: "b")
        _ = second.receive(send(second.nodeRequest, to: [0, 1, 2]))
        first.finish(.succeeded, at: 0)
        drive(&first, on: [0, 1, 2])
        drive(&second, on: [0, 1, 2])
        #expect(record.latest?.run.name == "b")
    }

    @Test("A late write does not erase a newer outcome, even if based on a record that only one node had")
    func lateWrite() {
        var first = holder(of: "a")
        _ = first.receive(send(first.nodeRequest, to: [0, 1, 2]))
        drive(&first, on: [0])
        var second = holder(of: "b")
        // It reports the first attempt once it has decided, and is then paused before its write.
        for _ in 0..<2 where second.abandoned == nil { _ = second.receive(send(second.nodeRequest, to: [0, 1])) }
        succeed("c", on: [1, 2])
        drive(&second, on: [0, 1, 2])
        #expect(record.lastSuccess?.run.name == "c")
    }

    @Test("A success that has reached only the key of its run is not reported as abandoned")
    func halfWritten() {
        var first = holder(of: "a")
        drive(&first, on: [0, 1, 2])
        first.finish(.succeeded, at: 0)
        send(.send([first.nodeRequest.commands[0]]), to: [0, 1, 2])
        var second = holder(of: "a")
        #expect(!drive(&second, on: [0, 1, 2]) && second.abandoned == nil)
    }

    @Test("A read waits for all nodes, so a foreign value on one of the fastest does not fail it")
    func foreignValue() {
        let value = VersionedValue(version: 1, text: "foreign")
        send(.send([Command(.write(value, milliseconds: nil), key: RecordKey.job([1]), ownerID: .anonymous)]), to: [0])
        var machine = holder(of: "a")
        #expect(drive(&machine, on: [0, 1, 2]))
    }

    @Test("A failure from before a loss of data does not undo a later success", arguments: [[0], [0, 1, 2]])
    func resentFailure(reaching nodes: [Int]) {
        succeed("yesterday", on: [0, 1, 2])
        var failed = holder(of: "today")
        drive(&failed, on: [0, 1, 2])
        failed.finish(.failed(reason: "exit code 1"), at: 0)
        stores = stores.map { _ in StoredKeys() }
        succeed("today", on: [1, 2])
        send(failed.nodeRequest, to: nodes)
        var next = holder(of: "today")
        #expect(!drive(&next, on: [0, 1]))
    }
}
