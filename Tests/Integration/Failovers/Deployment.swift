import RedlockServers

@testable import RedlockIntegrationSupport

/// The running servers of one ``Topology``. Machines are given by their ports; see ``Network``.
protocol Deployment {
    /// The node, as clients are given it.
    var url: String { get }
    /// The server that has the locks at first.
    var primary: any Stoppable { get }
    /// The server that takes over.
    var successor: any Stoppable { get }
    /// All ports of the primary's machine.
    var machine: [UInt16] { get }
    /// All ports of the other machines.
    var peers: [UInt16] { get }
    var successorHasKey: Bool { get }
    /// The ports to which the clients' address leads before and after the failover; nil if it does not move.
    var move: (old: UInt16, new: UInt16)? { get }

    /// Runs `connect`, and makes sure that the holder then depends on the primary's machine as much as it can.
    func connectHolder(_ connect: () async throws -> Void) async throws
    /// Returns once the successor is the primary. Does not move the address.
    func failOver(after event: Failover.Event) async throws
}

extension Deployment {
    var machine: [UInt16] { [primary.port] }
    var peers: [UInt16] { [successor.port] }
    var move: (old: UInt16, new: UInt16)? { nil }

    func connectHolder(_ connect: () async throws -> Void) async throws { try await connect() }
}

/// A server of any store.
protocol Stoppable {
    var port: UInt16 { get }
    func kill()
    func pause()
}

extension Stoppable {
    /// Sends a request that no store accepts, and returns whether the server replies or hangs up within 2 s.
    var replies: Bool {
        let script =
            "exec 3<>/dev/tcp/127.0.0.1/\(port) || exit 1; printf 'not a request\\r\\n\\r\\n' >&3; head -c1 <&3; true"
        return (try? ServerProcess.run(["timeout", "2", "bash", "-c", script], as: [])) != nil
    }
}

extension LocalNode: Stoppable {}
