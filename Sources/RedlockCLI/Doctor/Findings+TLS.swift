import RedlockAdmin
import RedlockCore
import RedlockRedis

extension NodeFindings {
    /// Reports a server certificate that has expired or expires soon.
    static func certificates(_ server: ServerReport) -> [Finding] {
        guard let (subject, left) = server.security?.firstToExpire, left < Expectations.certificateLeft else {
            return []
        }
        let change = "Renew the certificate. Redis reads the new file after CONFIG SET tls-cert-file."
        guard left > .zero else {
            return [
                Finding(
                    .problem, code: .tlsExpired,
                    seen: "the certificate of '\(subject)' expired \((Nanoseconds.zero - left).text) ago",
                    risk: "Only clients that skip certificate verification can connect.", change: change)
            ]
        }
        return [
            Finding(
                .warning, code: .tlsExpires, seen: "the certificate of '\(subject)' expires in \(left.text)",
                risk: "After that, clients that verify it cannot connect.", change: change)
        ]
    }

    /// Reports a TLS server that also accepts connections without TLS.
    static func plainPort(_ server: ServerReport) -> [Finding] {
        guard let port = server.security?.plainPort else { return [] }
        return [
            Finding(
                .note, code: .plainPort, seen: "the server also accepts connections without TLS, on port \(port)",
                risk: "A client with a redis:// URL sends the password in clear text.",
                change: "Set `port 0` once all clients use TLS.")
        ]
    }

    /// Returns the finding for a failed TLS connection, with advice for the specific cause.
    static func tls(_ failure: TLSFailure, seen: String) -> Finding {
        func finding(_ code: Finding.Code, _ change: String) -> Finding {
            Finding(.problem, code: code, seen: seen, risk: noVote, change: change, costsVote: true)
        }
        switch failure.kind {
        case .name:
            return finding(
                .tlsName,
                "Give the server a certificate for this name, or add the option name=HOST to the URL."
            )
        case .unknownAuthority:
            return finding(
                .tlsAuthority,
                "Prefer ca=FILE. With accept-any-certificate=unsafe, an attacker on the network can impersonate the server."
            )
        case .expired: return finding(.tlsExpired, "Renew the certificate.")
        case .notYetValid: return finding(.tlsExpired, "Check this machine's clock.")
        case .clientCertificate:
            return finding(
                .tlsClient,
                "Specify a client certificate that the server trusts, and its key (`--tls-cert`, `--tls-key`).")
        case .plainServer: return finding(.tlsPlain, "Use redis://, or correct the port (`tls-port`).")
        case .noCommonProtocol:
            return finding(
                .tlsFailed,
                "Allow TLS 1.2 or 1.3 (`tls-protocols`). If the server requires a client certificate, specify one.")
        case .settings: return finding(.tlsFailed, "Correct the TLS files.")
        case .closed, .other: return finding(.tlsFailed, "Check the server log.")
        }
    }
}
