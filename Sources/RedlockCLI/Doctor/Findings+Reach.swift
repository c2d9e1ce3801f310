import RedlockCore
import RedlockIO
import RedlockRedis

extension NodeFindings {
    private static let noVote = "Its vote does not count."

    /// Returns the finding for a node that could not be queried, with advice for the specific failure.
    static func unreachable(_ failure: ProbeFailure, timeout: Nanoseconds) -> Finding {
        func finding(_ code: Finding.Code, _ seen: String, _ change: String, _ risk: String = noVote) -> Finding {
            Finding(.problem, code: code, seen: seen, risk: risk, change: change, costsVote: true)
        }
        let time = timeout.text
        switch failure {
        case .connection(.name(let text)):
            return finding(
                .nameUnknown, "the host name cannot be resolved (\(text))",
                "Correct the name, or check the DNS.")
        case .lookUpTimedOut:
            return finding(
                .nameUnknown, "the host name lookup timed out after \(time)", "Check the DNS.")
        case .connection(.refused):
            return finding(
                .refused, "the server refused the connection",
                "Check that the server is running and listening on "
                    + "this address and port (`bind`, `port`).")
        case .connection(.unreachable(let text)), .connection(.noDescriptor(let text)):
            return finding(
                .unreachable, "the server cannot be reached (\(text))",
                "Check the network, or the socket path.")
        case .connection(.connectTimedOut):
            return finding(
                .timedOut, "the connection attempt timed out after \(time)",
                "Check that the host is up, and that no firewall drops the packets.")
        case .connection(.answerTimedOut):
            return finding(
                .hung, "the server accepts connections but does not answer within \(time)",
                "Check whether the process is stopped, or busy with one long command (SLOWLOG GET).",
                "Its vote does not count. "
                    + "When the server resumes, it may still run commands that it has received."
            )
        case .connection(.ended(let text)):
            return finding(
                .connectionLost, "the connection closed before the server answered (\(text))",
                "Check the server log.")
        case .connection(.notRedis(let text)):
            return finding(
                .notRedis, "the server does not speak the Redis protocol (\(text))",
                "Correct the address. If the server requires TLS, use rediss://.")
        case .connection(.tls(let failure)):
            return tls(failure)
        case .speaksTLS:
            return finding(
                .tlsNeeded, "this port requires TLS, but the URL does not enable it",
                "Use rediss:// (requires a build with TLS), or connect to the non-TLS port.")
        case .turnedAway(let text):
            return finding(
                .turnedAway, "the server rejected this client (\(text))",
                "For protected mode, create users with passwords and set `user default off`. For too many clients, "
                    + "raise `maxclients`."
            )
        case .givesNoLocks(let text):
            return finding(
                .turnedAway, "the server rejected this client (\(text))",
                text.contains("`redlock init`")
                    ? "Run `redlock init` as the owner of the table."
                    : "Check the URL and the user's permissions. docs/stores.md and docs/operations/topologies.md list them."
            )
        case .noPrimary(let text):
            return finding(
                .noPrimary, "no usable primary was found (\(text))",
                "Check the URL, and the servers named in the error. During a failover, wait.")
        case .limitedProxy:
            return finding(
                .proxy,
                "the server answers PING but closes the connection on INFO, as twemproxy does",
                "Locks do not work through such a proxy. Connect directly to a server behind it.")
        case .signIn(let text):
            return finding(
                .signIn, "authentication failed (\(text))",
                "Correct the user and password in the URL (redis://user:password@host), in the password file, "
                    + "or on the node (ACL SETUSER)."
            )
        case .database(let text):
            return finding(
                .database, "the database in the URL cannot be selected (\(text))",
                "Remove the database from the URL, raise `databases`, or grant +select.")
        }
    }
}
