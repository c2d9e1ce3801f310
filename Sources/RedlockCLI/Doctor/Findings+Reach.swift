import RedlockAdmin
import RedlockCore
import RedlockIO
import RedlockRedis

extension NodeFindings {
    static let noVote = "Its vote does not count."

    /// Returns the finding for a node that could not be queried, with advice for the specific failure.
    static func unreachable(_ failure: ProbeFailure, timeout: Nanoseconds) -> Finding {
        let seen = failure.message(timeout: timeout)
        func finding(_ code: Finding.Code, change: String, risk: String = noVote) -> Finding {
            Finding(.problem, code: code, seen: seen, risk: risk, change: change, costsVote: true)
        }
        switch failure {
        case .connection(.name):
            return finding(.nameUnknown, change: "Correct the name, or check the DNS.")
        case .lookUpTimedOut:
            return finding(.nameUnknown, change: "Check the DNS.")
        case .connection(.refused):
            return finding(
                .refused,
                change: "Check that the server is running and listening on this address and port (`bind`, `port`).")
        case .connection(.unreachable), .connection(.noDescriptor):
            return finding(.unreachable, change: "Check the network, or the socket path.")
        case .connection(.connectTimedOut):
            return finding(.timedOut, change: "Check that the host is up, and that no firewall drops the packets.")
        case .connection(.answerTimedOut):
            return finding(
                .hung, change: "Check whether the process is stopped, or busy with one long command (SLOWLOG GET).",
                risk: "\(noVote) When the server resumes, it may still run commands that it has received.")
        case .connection(.ended):
            return finding(.connectionLost, change: "Check the server log.")
        case .connection(.notRedis):
            return finding(.notRedis, change: "Correct the address. If the server requires TLS, use rediss://.")
        case .connection(.tls(let failure)):
            return tls(failure, seen: seen)
        case .speaksTLS:
            return finding(
                .tlsNeeded, change: "Use rediss:// (requires a build with TLS), or connect to the non-TLS port.")
        case .turnedAway:
            return finding(
                .turnedAway,
                change: "For protected mode, create users with passwords and set `user default off`. "
                    + "For too many clients, raise `maxclients`.")
        case .givesNoLocks:
            return finding(
                .turnedAway,
                change: "Follow the advice above, or check the URL and the user's permissions. docs/stores.md and "
                    + "docs/operations/topologies.md list them.")
        case .noPrimary:
            return finding(
                .noPrimary, change: "Check the URL, and the servers named in the error. During a failover, wait.")
        case .limitedProxy:
            return finding(
                .proxy, change: "Locks do not work through such a proxy. Connect directly to a server behind it.")
        case .signIn:
            return finding(
                .signIn,
                change: "Correct the user and password in the URL (redis://user:password@host), in the password file, "
                    + "or on the node (ACL SETUSER).")
        case .database:
            return finding(
                .database, change: "Remove the database from the URL, raise `databases`, or grant +select.")
        }
    }
}
