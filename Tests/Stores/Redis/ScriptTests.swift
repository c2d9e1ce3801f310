import RedlockCore
import RedlockIO
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockRedis

/// What the scripts do about states that the node model does not have. Tests/Stores/Contract has the rest.
@Suite(.throttled(.servers))
struct ScriptTests {
    private func acquirePermit(_ cluster: LocalCluster, _ permit: UInt16, of count: UInt16 = 2, owner: UInt64) -> Answer
    {
        cluster.answer(
            to: Command(
                .verb(.acquire(milliseconds: 60_000, .contended)), key: [0x6b], ownerID: OwnerID(number: owner),
                mode: .permit(permit, of: count)))
    }

    @Test("Redis computes the same digests", arguments: [Script.release, .extend, .acquire, .acquireShared, .raise])
    func digests(script: Script) throws {
        let cluster = try LocalCluster(nodes: 1)
        #expect(cluster.nodes[0].command("SCRIPT", "LOAD", script.source) == .string(script.digest))
    }

    @Test("Comment lines are not sent to the server")
    func comments() {
        #expect(Script("-- one\nlocal a = '--'\n    -- two\nreturn a").source == "local a = '--'\nreturn a")
    }

    @Test("No permit is leaked if one of the keys of a semaphore is evicted", arguments: ["k", "k{k}:redlock-holders"])
    func evicted(key: String) throws {
        let cluster = try LocalCluster(nodes: 1)
        #expect(acquirePermit(cluster, 0, owner: 1) == .granted)
        #expect(cluster.nodes[0].command("DEL", key) == .integer(1))
        // What is left lasts as long as the holder could have.
        cluster.nodes[0].command("PEXPIRE", "k", "0")
        #expect([0, 1].map { acquirePermit(cluster, $0, owner: 2 + UInt64($0)) } == [.granted, .granted])
        #expect(acquirePermit(cluster, 0, owner: 4).vote == .heldByAnother)
    }

    @Test("The set of holders expires, so that a holder that dies leaves nothing behind")
    func holdersExpire() throws {
        let cluster = try LocalCluster(nodes: 1)
        #expect(acquirePermit(cluster, 0, owner: 1) == .granted)
        #expect(cluster.nodes[0].command("PTTL", "k{k}:redlock-holders") != .integer(-1))
    }

    @Test(
        "A request overtakes a waiter only if the permits that they may use leave room for both",
        arguments: [([0], "2", false), ([2], "2", true), ([2, 3], "\(Want.whole)", false)] as [([UInt16], String, Bool)]
    )
    func room(taken: [UInt16], waiter: String, isGranted: Bool) throws {
        let cluster = try LocalCluster(nodes: 1)
        for permit in taken { #expect(acquirePermit(cluster, permit, of: 4, owner: UInt64(permit) + 1) == .granted) }
        let expiry = WallClock.microseconds / 1_000 + 60_000
        cluster.nodes[0].command("ZADD", "k{k}:redlock-queue", "0", "0 \(expiry) 120000 0 \(waiter)")
        #expect((acquirePermit(cluster, 1, owner: 9) == .granted) == isGranted)
    }

    @Test("Without the permission for TIME, a contended lock is still acquired and released")
    func withoutTime() throws {
        let cluster = try LocalCluster(nodes: 1)
        cluster.nodes[0].command("ACL", "SETUSER", "default", "-time")
        let verbs: [Verb] = [.acquire(milliseconds: 60_000, .contended), .release()]
        for verb in verbs {
            #expect(cluster.answer(to: Command(.verb(verb), key: [0x6b], ownerID: OwnerID(number: 1))).vote == .granted)
        }
    }
}

extension LocalCluster {
    /// What the first node answers to a command that changes a lock.
    func answer(to command: Command) -> Answer {
        func reply(_ answer: BlockingClient.Answer?) -> Reply {
            switch answer {
            case .array(let elements): .list(elements.map(reply))
            case .error(let text): .error(text)
            case .integer(let number): .integer(number)
            case .string(let text): .text(text)
            case .status("OK"): .ok
            default: .unexpected("\(String(describing: answer))")
            }
        }
        var (command, formatter) = (command, CommandFormatter())
        command.scriptMode = .source
        let client = try? BlockingClient(port: nodes[0].port)
        return Answer(reply(client?.send(formatted: formatter.format(command))), to: command.verb!)
    }
}
