internal import NodeLinks

extension Redlock.Configuration {
    /// What a client signs in with at one node; see ``credentials``.
    public struct Credentials: Sendable, CustomStringConvertible {
        fileprivate let value: Secret

        /// Creates credentials.
        ///
        /// - Parameters:
        ///   - user: Nil for the user of the node's URL, or for the default user of Redis.
        ///   - password: The password or token.
        public init(user: String? = nil, password: String) {
            value = Secret(user: user, password: password)
        }

        /// A text without the password.
        public var description: String { "credentials of \(value.user ?? "the URL's user")" }
    }

    /// Where the credentials of a node come from; nil if they never change.
    func source(of address: NodeAddress) -> RenewingLinks.Source? {
        if let path = address.passwordFile { return .file(path) }
        return credentials.map { fetch in .closure { try await fetch(address.description)?.value } }
    }
}
