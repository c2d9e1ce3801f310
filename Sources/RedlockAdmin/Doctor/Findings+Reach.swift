import RedlockCore
import RedlockIO
import RedlockRedis

extension NodeFindings {
    private static let noVote: Wording = "{Its vote does|Their votes do} not count."

    /// The reason why a node cannot be asked.
    package static func unreachable(_ failure: ProbeFailure, _ expected: Expectations) -> Finding {
        func finding(_ code: Finding.Code, _ seen: Wording, _ change: Wording, _ risk: Wording = noVote) -> Finding {
            Finding(.problem, code, seen: seen, risk: risk, change: change, costsVote: true)
        }
        let time = expected.timeout.text
        switch failure {
        case .connection(.name(let text)):
            return finding(
                .nameUnknown, "{its host name|their host names} cannot be resolved (\(text))",
                "Correct the {name|names}, or check the DNS.")
        case .lookUpTimedOut:
            return finding(
                .nameUnknown, "{its host name was|their host names were} not resolved within \(time)", "Check the DNS.")
        case .connection(.refused):
            return finding(
                .refused, "{it refuses|they refuse} the connection",
                "Check that the {server runs and listens|servers run and listen} on "
                    + "{this address and port|these addresses and ports} (`bind`, `port`).")
        case .connection(.unreachable(let text)), .connection(.noDescriptor(let text)):
            return finding(
                .unreachable, "{it|they} cannot be reached (\(text))",
                "Check the network, or the path of the socket.")
        case .connection(.connectTimedOut):
            return finding(
                .timedOut, "there was no connection within \(time)",
                "Check that {its machine runs|their machines run}, and that no firewall drops the packets.")
        case .connection(.answerTimedOut):
            return finding(
                .hung, "{it accepts|they accept} connections but {does|do} not answer within \(time)",
                "Check whether the {process is|processes are} stopped, or busy with one long command (SLOWLOG GET).",
                "{Its vote does|Their votes do} not count. "
                    + "{When it wakes, it may still run commands that it has|When they wake, they may still run commands that they have} received."
            )
        case .connection(.ended(let text)):
            return finding(
                .connectionLost, "the connection ended before {it|they} answered (\(text))",
                "Check {its log|their logs}.")
        case .connection(.notRedis(let text)):
            return finding(
                .notRedis, "the {server does|servers do} not speak the Redis protocol (\(text))",
                "Correct the {address|addresses}. For a server with TLS, write rediss://.")
        case .connection(.tls(let failure)):
            return tls(failure)
        case .speaksTLS:
            return finding(
                .tlsNeeded, "{this port speaks|these ports speak} TLS, and the {URL is|URLs are} for plain connections",
                "Write rediss:// (this program needs to be built with TLS), or give the plain {port|ports}.")
        case .turnedAway(let text):
            return finding(
                .turnedAway, "{it refuses|they refuse} this client (\(text))",
                "For protected mode, create users with passwords and set `user default off`. For too many clients, "
                    + "raise `maxclients`."
            )
        case .givesNoLocks(let text):
            return finding(
                .turnedAway, "{it gives|they give} this client no locks (\(text))",
                "docs/stores.md has the table, the permissions and the settings of each store.")
        case .noPrimary(let text):
            return finding(
                .noPrimary, "{it has|they have} no primary that serves this client (\(text))",
                "Check the URL, and the servers that are named here. During a failover, wait.")
        case .limitedProxy:
            return finding(
                .proxy,
                "{it answers PING and closes|they answer PING and close} the connection at INFO, as twemproxy does",
                "Such a proxy cannot carry the lock. Give the address of a server behind it.")
        case .signIn(let text):
            return finding(
                .signIn, "{it refuses|they refuse} the credentials (\(text))",
                "Correct user and password in the URL (redis://user:password@host), in the password file, "
                    + "or on the {node|nodes} (ACL SETUSER)."
            )
        case .database(let text):
            return finding(
                .database, "the database in {its URL|their URLs} cannot be selected (\(text))",
                "Remove the database from the URL, raise `databases`, or grant +select.")
        }
    }
}
