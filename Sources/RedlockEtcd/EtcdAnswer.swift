internal import RedlockCore
internal import RedlockJSON
internal import RedlockText

/// The reason why a request to etcd failed.
struct EtcdFailure: Error, Hashable, Sendable {
    /// A human-readable error message.
    var text: String
    var kind = Outage.turnedAway
    /// The kind of error if etcd rejected only this request; nil if the whole connection is affected. A rejected
    /// request changed nothing, and other requests may still succeed.
    var errorKind: NodeError.Kind?
    var isLeaseMissing = false
    /// Whether the client must authenticate again, for example because its auth token has expired or etcd no longer has
    /// the token.
    var isSignedOut = false
    /// Whether the request failed because authentication is not enabled on the cluster.
    var hasNoUsers = false

    static let noHeader = EtcdFailure(text: "this is not an etcd JSON gateway: the response has no header")
}

/// Parses the responses of etcd's JSON gateway.
enum EtcdAnswer {
    /// Returns the response body as JSON, or the error that the response reports.
    ///
    /// - Parameter status: The HTTP status.
    static func read(_ body: [UInt8], status: Int) -> Result<JSON, EtcdFailure> {
        guard let value = try? JSON(parsing: body), case .object = value else {
            guard !body.starts(with: "CommonName of client".utf8) else {
                return .failure(
                    EtcdFailure(
                        text:
                            "with authentication enabled, etcd's JSON gateway rejects a client certificate that has a common name (CN); "
                            + "use a certificate without a CN, and write etcd://user:password@host"))
            }
            let advice = status == 404 ? "; if it is etcd, use version 3.4 or later, with enable-grpc-gateway" : ""
            return .failure(EtcdFailure(text: "this is not an etcd JSON gateway: HTTP status \(status)\(advice)"))
        }
        // A streamed response reports errors in its body, because the HTTP status has already been sent.
        if let error = value["error"], case .object = error {
            return .failure(failure(error, code: error.integer("grpc_code") ?? error.integer("code")))
        }
        return status == 200 ? .success(value) : .failure(failure(value, code: value.integer("code")))
    }

    /// Classifies an error response.
    ///
    /// - Parameter code: The gRPC status code.
    private static func failure(_ answer: JSON, code: Int64?) -> EtcdFailure {
        // etcd before 3.6 also has the message in the field `error`.
        guard case .string(let text)? = answer["message"] ?? answer["error"], let code else {
            return EtcdFailure(text: "etcd returned an error without a message")
        }
        let words = text.excerpt()
        switch code {
        case 3 where text.contains("user name is empty"):
            return EtcdFailure(
                text: "etcd requires authentication; write etcd://user:password@host", kind: .denied, isSignedOut: true)
        case 3 where text.contains("authentication failed"):
            return EtcdFailure(text: "wrong user or password", kind: .denied)
        // Users or roles have changed since the client authenticated.
        case 3 where text.contains("revision of auth store is old"), 2 where text.contains("revision in header is old"):
            return EtcdFailure(text: words, isSignedOut: true)
        // The request was cancelled by a shutdown, has timed out, or found the member unavailable.
        case 1, 4, 14: return EtcdFailure(text: words, kind: .notReady)
        // A member that cannot reach a majority reports the timeout of a write with the code for unknown errors.
        case 2 where text.contains("deadline exceeded"): return EtcdFailure(text: words, kind: .notReady)
        case 5: return EtcdFailure(text: words, errorKind: .other, isLeaseMissing: true)
        case 7:
            return EtcdFailure(
                text: "\(words); the user's role needs readwrite permission on the prefix \(EtcdKeys.prefix)",
                kind: .denied, errorKind: .denied)
        case 8 where text.contains("space exceeded"):
            return EtcdFailure(text: "\(words); run `redlock doctor` for recovery steps", errorKind: .other)
        case 9 where text.contains("authentication is not enabled"): return EtcdFailure(text: words, hasNoUsers: true)
        case 16: return EtcdFailure(text: words, isSignedOut: true)
        default: return EtcdFailure(text: words, errorKind: .other)
        }
    }
}
