package import RedlockIO

extension Redlock.Configuration {
    /// The user name and password for one node; see ``credentials``.
    public struct Credentials: Sendable, CustomStringConvertible, CustomReflectable {
        fileprivate let user: String?
        fileprivate let password: String

        /// Creates credentials.
        ///
        /// - Parameters:
        ///   - user: The user name. With nil, the client uses the user in the node's URL, or else the default user of
        ///     Redis.
        ///   - password: The password or token.
        public init(user: String? = nil, password: String) {
            self.user = user
            self.password = password
        }

        /// A description that omits the password.
        public var description: String { "credentials of \(user ?? "the URL's user")" }
        /// A mirror without the password, for `dump`.
        public var customMirror: Mirror { Mirror(self, children: [:]) }
    }

    /// Returns the source of a node's credentials: a password file or the ``credentials`` closure. Returns nil if the
    /// credentials never change.
    func source(of address: NodeAddress) -> CredentialRefresher.Source? {
        if let path = address.passwordFile { return .file(path, user: address.user) }
        guard credentials != nil else { return nil }
        return .closure { try await secret(of: address) }
    }

    /// Returns what the ``credentials`` closure provides for a node, completed from the node's URL.
    package func secret(of address: NodeAddress) async throws -> Secret {
        let found = try await credentials?(address.description)
        return Secret(user: found?.user ?? address.user, password: found?.password ?? address.password)
    }
}
