/// A node's URL, cut into its parts. They are neither decoded nor checked.
struct URLParts {
    let url: String
    let scheme: URLScheme
    let user: Substring
    let password: Substring
    /// The hosts and the path, or the path of a socket.
    let location: Substring
    /// Without the `?`.
    let query: Substring

    var hosts: Substring { location.prefix { $0 != "/" } }
    /// Without the first slash.
    var path: Substring { location[hosts.endIndex...].dropFirst() }

    init(_ url: String) throws(NodeAddress.ParseError) {
        guard let separator = url.firstRange(of: "://") else {
            throw NodeAddress.ParseError(
                description:
                    "'\(NodeAddress.withoutSecrets(url))' is not a node URL: write redis://host[:port] or unix:///path"
            )
        }
        guard let scheme = URLScheme(url[..<separator.lowerBound]) else {
            throw NodeAddress.error(
                url,
                problem:
                    "unknown scheme; write redis://, rediss://, redis+sentinel://, redis+cluster://, unix://, postgres://, mysql:// or etcd://"
            )
        }
        let rest = url[separator.upperBound...]
        // The last @ ends the credentials, so a password may contain one. So may the paths of a socket and of a password file.
        let searchEnd = rest.hasPrefix("/") ? rest.startIndex : rest.firstRange(of: "password-file=")?.lowerBound
        let searched = rest[..<(searchEnd ?? rest.endIndex)]
        let (credentials, afterCredentials) = NodeAddress.splitAtLastAt(searched)
        let address = rest[afterCredentials.startIndex...]
        // Otherwise a part of a password could be taken for the host, and be printed.
        guard !NodeAddress.hasAtSignInOptions(searched), !address.contains("#") else {
            throw NodeAddress.error(url, problem: "unexpected @ or # after the host (\(NodeAddress.escapingAdvice))")
        }
        self.url = url
        self.scheme = scheme
        (user, password) = (credentials ?? "").cut(at: ":")
        (location, query) = address.cut(at: "?")
        // The URL is not repeated, because a misplaced option may be a password.
        guard scheme.layout == .socket || !location.contains(where: "=;".contains) else {
            throw NodeAddress.ParseError(
                description:
                    "a node's URL has = or ; in its host or path; write scheme://host,host/path?NAME=VALUE&NAME=VALUE")
        }
    }
}

extension Substring {
    /// The text before the first separator, and the text after it.
    func cut(at separator: Character) -> (before: Substring, after: Substring) {
        let before = prefix { $0 != separator }
        return (before, self[before.endIndex...].dropFirst())
    }
}
