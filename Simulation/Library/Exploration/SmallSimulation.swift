/// A run with two clients and one resource, small enough to try every possible deviation (see ``Branch``) at every
/// message.
package struct SmallSimulation: Sendable {
    package let name: String
    package let schedule: FaultSchedule

    /// TCP sends again after 200 ms and after 600 ms: later than the node timeout, and later than the TTL.
    static let ttl: Int64 = 500
    static let nodeTimeout: Int64 = 20

    package static let all = [2, 3].flatMap { nodes in
        [
            SmallSimulation("plain", nodes: nodes, script: contention),
            SmallSimulation("fencing", nodes: nodes, script: fencing),
            SmallSimulation("extension", nodes: nodes, script: renewal),
        ]
    }

    /// Both clients ask at almost the same time, and release after a while.
    private static let contention = """
        at 100ms client 1 acquires wait 700ms
        at 100.25ms client 2 acquires wait 700ms
        at 120ms client 1 releases
        at 121ms client 2 releases
        at 400ms client 1 releases
        at 401ms client 2 releases
        """

    /// The clock of client 1 is ahead, so client 2 has to raise its fencing token.
    private static let fencing = """
        fencing on
        at 50ms skew client 1 by +30s
        \(contention)
        at 450ms client 2 acquires wait 500ms
        """

    private static let renewal = """
        at 100ms client 1 acquires renew on attempts 2
        at 450ms client 2 acquires wait 700ms
        at 700ms client 1 releases
        """

    private init(_ name: String, nodes: Int, script: String) {
        self.name = "\(name)-\(nodes)"
        schedule = FaultSchedule(
            builtIn: """
                nodes \(nodes)
                clients 2
                # A killed node keeps its keys, and one that loses power does not.
                persistence aof-everysec
                latency 2ms
                jitter 0s
                ttl \(Self.ttl)ms
                short-timeouts on
                node-timeout \(Self.nodeTimeout)ms
                renew off
                heal 1s
                duration 1.8s
                \(script)
                """)
    }
}
