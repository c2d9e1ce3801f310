import LocalCluster
import Testing

@testable import RedlockRedis

@Suite struct ScriptTests {
    @Test("Redis computes the same digests")
    func digests() throws {
        let cluster = try LocalCluster(nodes: 1)
        for (source, digest) in [
            (Script.release, Script.releaseDigest), (Script.extend, Script.extendDigest),
            (Script.leave, Script.leaveDigest),
            (Script.rows, Script.rowsDigest), (Script.locks, Script.locksDigest),
        ] {
            #expect(cluster.nodes[0].command("SCRIPT", "LOAD", source) == .string(digest))
        }
    }

    @Test("A node refuses a permit that the resource does not have")
    func permitBeyond() throws {
        let cluster = try LocalCluster(nodes: 1)
        let head = ["EVAL", Script.rows, "3", "r", "e", "h", String(repeating: "a", count: 40), "", "acquire", "60000"]
        for (permit, keys) in [("2", 0), ("1", 3)] {
            cluster.nodes[0].command(head + [permit, "2"])
            #expect(cluster.nodes[0].command("DBSIZE") == .integer(.init(keys)))
        }
    }

    @Test("Many rows of dead readers are freed in the background", arguments: [(200, false), (300, true)])
    func deadReaders(count: Int, isUnlinked: Bool) throws {
        let cluster = try LocalCluster(nodes: 1)
        let node = cluster.nodes[0]
        let head = ["EVAL", Script.rows, "3", "r", "e", "h", String(repeating: "a", count: 40), ""]
        node.command(head + ["acquire", "60000", "r", "0"])
        node.command(["ZADD", "e"] + (0..<count).flatMap { ["1", "dead \($0)"] })
        node.command(head + ["release", "0", "r", "0"])
        #expect(node.command("DBSIZE") == .integer(0))
        #expect("\(node.command("INFO", "commandstats") as Any)".contains("cmdstat_unlink") == isUnlinked)
    }

    @Test(
        "A script is one line of ASCII",
        arguments: [
            Script.release, Script.extend, Script.repair, Script.leave, Script.rows, Script.locks, Script.report,
        ])
    func scriptText(source: String) {
        #expect(source.utf8.allSatisfy { (0x20..<0x7f).contains($0) })
    }
}
