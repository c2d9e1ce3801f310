import Redlock
import RedlockServers

/// One client of the lock. Like another process, it has its own connections and its own view of the nodes.
struct Contender: Sendable {
    let name: String
    let redlock: Redlock
    private let timeline: Transcript

    init(_ name: String, cluster: LocalCluster, timeline: Transcript) throws {
        self.name = name
        self.timeline = timeline
        var configuration = Redlock.Configuration()
        configuration.observe { timeline.show($0, of: name) }
        redlock = try Redlock(nodes: cluster.urls, configuration: configuration)
    }

    func work(for time: Duration, waitingUpTo wait: Duration) async {
        do {
            try await redlock.withLock(Demo.resource, ttl: Demo.ttl, waitingUpTo: wait) { lease in
                timeline.enter(name)
                defer { timeline.leave(name) }
                do {
                    try await Task.sleep(for: time)
                    timeline.say("\(name) is done with the work")
                } catch {
                    timeline.say(
                        "\(name) stops working, \(Transcript.text(lease.validUntil - .now)) before the lease expires")
                }
            }
        } catch let error as RedlockError {
            timeline.say("\(name) gets an error from withLock: \(error.message)")
        } catch {
            timeline.say("\(name) failed: \(error)")
        }
    }
}
