import LocalCluster
import Testing

@testable import RedlockRedis

@Suite struct ScriptTests {
    @Test("Redis computes the same digests")
    func digests() throws {
        let cluster = try LocalCluster(nodes: 1)
        for (source, digest) in [
            (Script.release, Script.releaseDigest), (Script.contend, Script.contendDigest),
            (Script.extend, Script.extendDigest), (Script.once, Script.onceDigest), (Script.leave, Script.leaveDigest),
            (Script.rows, Script.rowsDigest), (Script.several, Script.severalDigest),
        ] {
            #expect(cluster.nodes[0].command("SCRIPT", "LOAD", source) == .string(digest))
        }
    }

    @Test("A node refuses a permit that the resource does not have")
    func permitBeyond() throws {
        let cluster = try LocalCluster(nodes: 1)
        let head = [
            "EVAL", Script.rows, "1", "r", String(repeating: "a", count: 40), "redlock:permits 2\n", "acquire", "60000",
        ]
        for (slot, keys) in [("2", 0), ("1", 1)] {
            cluster.nodes[0].command(head + [slot])
            #expect(cluster.nodes[0].command("DBSIZE") == .integer(.init(keys)))
        }
    }

    @Test(
        "A script is one line of ASCII",
        arguments: [
            Script.release, Script.contend, Script.extend, Script.repair, Script.once, Script.leave, Script.rows,
            Script.several,
        ])
    func scriptText(source: String) {
        #expect(source.utf8.allSatisfy { (0x20..<0x7f).contains($0) })
    }
}
