internal import RedlockPlatform

/// The name of an option in a URL. Clients spell one name as `sslmode`, `ssl-mode` or `sslMode`, so only its letters count.
struct OptionName: CustomStringConvertible {
    let description: String
    private let letters: String
    private let words: [Substring]

    /// Parts of names that concern security or the choice of the server.
    private static let sensitiveParts = [
        "ssl", "tls", "cert", "crypt", "cipher", "secur", "verif", "trust", "fingerprint", "auth", "pass", "pwd",
        "secret",
        "token", "credential", "gss", "krb", "binding", "peer", "cafile", "capath", "host", "socket", "proxy",
        "servername",
        "servertype", "sentinel", "master", "dbname", "dbindex",
    ]
    /// The same for words that are also parts of harmless words, as `port` is of `support`.
    private static let sensitiveWords: Set<Substring> = [
        "ca", "key", "sni", "iam", "user", "uid", "role", "addr", "address", "endpoint", "endpoints", "port", "scheme",
        "service", "db", "database", "namespace", "prefix",
    ]
    /// Parts of names that only tune a client, as in `socket_timeout`.
    private static let tuningParts = ["timeout", "keepalive", "interval", "size"]

    init(_ text: String) {
        // What follows a wrong separator, as in `password:secret=`, is a value.
        description = String(text.prefix { !":=".contains($0) }).excerpt()
        letters = text.lowercased().filter(\.isLetter)
        let spaced = zip(" " + text, text).map { previous, next in
            previous.isLowercase && next.isUppercase ? " \(next)" : "\(next)"
        }
        words = spaced.joined().lowercased().split { !$0.isLetter }
    }

    func matches(_ option: URLOption) -> Bool { option.names.contains { OptionName($0).letters == letters } }

    /// Whether one letter is missing, added, replaced or moved.
    func isNearMiss(of name: String) -> Bool {
        let difference = letters.difference(from: OptionName(name).letters)
        return difference.insertions.count <= 1 && difference.removals.count <= 1
    }

    /// Whether ignoring it could make a connection less secure than its URL asks, or lead it to other data.
    func mayMatter(withValue value: Substring) -> Bool {
        let onlyPermits = words.first == "allow" && value == "true"
        guard !onlyPermits, !Self.tuningParts.contains(where: letters.contains) else { return false }
        if ["server", "path", "name"].contains(letters) || URLScheme.tlsWords.contains(value.lowercased()[...]) {
            return true
        }
        return Self.sensitiveParts.contains(where: letters.contains) || !Self.sensitiveWords.isDisjoint(with: words)
    }
}
