import Testing

@testable import RedlockEtcd

@Suite("What a client has seen of an etcd cluster")
struct EtcdMemoryTests {
    private func admitted(_ findings: [(name: String, revision: Int64)]) -> [Bool] {
        let memory = EtcdMemory()
        return findings.map { memory.admits($0.name, of: "1", revision: $0.revision) }
    }

    @Test("Data whose revision went back is not admitted again when it has caught up")
    func goneBack() {
        #expect(admitted([("a", 5), ("a", 5), ("a", 4), ("a", 9), ("b", 2)]) == [true, true, false, false, true])
    }

    @Test("An identity that was replaced is not admitted again, and does not end its successor")
    func replaced() {
        #expect(admitted([("a", 5), ("b", 6), ("a", 9), ("b", 6)]) == [true, true, false, true])
    }

    @Test("A visit to an unrelated cluster ends no identity")
    func otherCluster() {
        let memory = EtcdMemory()
        let admitted = ["a", "b", "a"].map { memory.admits($0, of: $0, revision: 1) }
        #expect(admitted == [true, true, true])
    }

    @Test("The number of remembered identities is limited", arguments: [0, 1])
    func limit(more: Int) {
        let names = (0...EtcdMemory.endedNames + more).map { String($0) } + ["0"]
        #expect(admitted(names.map { ($0, 1) }).last == (more > 0))
    }
}
