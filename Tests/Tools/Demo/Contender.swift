import Redlock
import RedlockServers

/// One client of the lock in the demo. Like a separate process, each client has its own connections and its own view of
/// the nodes.
struct Contender: Sendable {
    let name: String
    let redlock: Redlock
    private let transcript: Transcript

    init(_ name: String, cluster: LocalCluster, transcript: Transcript) throws {
        self.name = name
        self.transcript = transcript
        var configuration = Redlock.Configuration(quarantine: .fixed(Demo.quarantine))
        configuration.observe { transcript.show($0, of: name) }
        redlock = try Redlock(nodes: cluster.urls, configuration: configuration)
    }

    func work(for time: Duration, waitingUpTo wait: Duration) async {
        do {
            try await redlock.withLock(Demo.resource, ttl: Demo.ttl, waitingUpTo: wait) { lease in
                transcript.enter(name)
                defer { transcript.leave(name) }
                do {
                    try await Task.sleep(for: time)
                    transcript.say("\(name) has finished the work")
                } catch {
                    transcript.say(
                        "\(name) stops working, \(Transcript.text(lease.validUntil - .now)) before the lease expires")
                }
            }
        } catch let error as RedlockError {
            transcript.say("\(name) gets an error from withLock: \(error.message)")
        } catch {
            transcript.say("\(name) failed: \(error)")
        }
    }
}
