/// A node's URL, cut into its parts. They are neither decoded nor checked.
struct URLParts {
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
            throw NodeAddress.error("not a URL; write redis://host[:port] or unix:///path")
        }
        guard let scheme = URLScheme(url[..<separator.lowerBound]) else {
            throw NodeAddress.error(
                "unknown scheme; write redis://, rediss://, redis+sentinel://, redis+cluster://, unix://, postgres://, mysql:// or etcd://"
            )
        }
        let rest = url[separator.upperBound...]
        // A second URL would become a part of a user name or a path, and those are printed.
        guard !rest.contains("://") else {
            throw NodeAddress.error(
                "the URL contains a second URL; separate nodes with commas, and write / in a password or option as %2F")
        }
        // The last @ ends the credentials, so a password may contain one. So may the paths of a socket and of a password file.
        let searchEnd = rest.hasPrefix("/") ? rest.startIndex : rest.firstRange(of: "password-file=")?.lowerBound
        let searched = rest[..<(searchEnd ?? rest.endIndex)]
        let (credentials, afterCredentials) = NodeAddress.splitAtLastAt(searched)
        let address = rest[afterCredentials.startIndex...]
        // Otherwise a part of a password could be taken for the host, and be printed.
        guard !Self.hasAtSignInOptions(searched), !address.contains("#") else {
            throw NodeAddress.error("unexpected @ or # after the host (\(NodeAddress.escapingAdvice))")
        }
        self.scheme = scheme
        (user, password) = (credentials ?? "").cut(at: ":")
        (location, query) = address.cut(at: "?")
        // A misplaced option may ask for TLS, or be a password.
        guard !location.contains(where: "=;".contains) else {
            throw NodeAddress.error(
                "the host or path contains '=' or ';'; write options as ?NAME=VALUE&NAME=VALUE, and = in a path as %3D")
        }
    }

    /// Whether the last @ seems to belong to the value of an option: `redis://host?password=p@ssword`.
    private static func hasAtSignInOptions(_ text: Substring) -> Bool {
        let beforeAt = NodeAddress.splitAtLastAt(text).before ?? ""
        return beforeAt.utf8.drop { $0 != UInt8(ascii: "?") }.contains(UInt8(ascii: "="))
    }
}

extension Substring {
    /// The text before the first separator, and the text after it.
    func cut(at separator: Character) -> (before: Substring, after: Substring) {
        let before = prefix { $0 != separator }
        return (before, self[before.endIndex...].dropFirst())
    }
}
