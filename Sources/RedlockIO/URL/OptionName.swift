internal import RedlockPlatform
internal import RedlockText

/// The name of an option in a URL. Names are compared by their letters only, ignoring case, because clients spell the
/// same option as `sslmode`, `ssl-mode` or `sslMode`.
struct OptionName: CustomStringConvertible {
    let description: String
    private let normalized: String
    private let words: [Substring]

    /// Substrings that indicate an option about security or the choice of the server.
    private static let sensitiveParts = [
        "ssl", "tls", "cert", "crypt", "cipher", "secur", "verif", "trust", "fingerprint", "auth", "pass", "pwd",
        "secret",
        "token", "credential", "gss", "krb", "binding", "peer", "cafile", "capath", "host", "socket", "proxy",
        "servername",
        "servertype", "sentinel", "master", "dbname", "dbindex",
    ]
    /// Words that indicate an option about security or the choice of the server. They must match as whole words,
    /// because they also occur inside harmless words: `port` in `support`.
    private static let sensitiveWords: Set<Substring> = [
        "ca", "key", "sni", "iam", "user", "uid", "role", "addr", "address", "endpoint", "endpoints", "port", "scheme",
        "service", "db", "database", "namespace", "prefix",
    ]
    /// Substrings that indicate a harmless tuning option, such as `socket_timeout`.
    private static let tuningParts = ["timeout", "keepalive", "interval", "size"]

    init(_ text: String) {
        // Print the name only up to the first `:` or `=`. If the user wrote a wrong separator, as in
        // `password:secret=`, the text after it is a value that may be secret.
        description = String(text.prefix { !":=".contains($0) }).excerpt()
        normalized = text.lowercased().filter(\.isLetter)
        let spaced = zip(" " + text, text).map { previous, next in
            previous.isLowercase && next.isUppercase ? " \(next)" : "\(next)"
        }
        words = spaced.joined().lowercased().split { !$0.isLetter }
    }

    func matches(_ option: URLOption) -> Bool { option.names.contains { OptionName($0).normalized == normalized } }

    /// Whether this name looks like a typo of `name`: at most one letter is missing, added, replaced or moved.
    func isNearMiss(of name: String) -> Bool {
        let known = OptionName(name).normalized
        guard abs(known.count - normalized.count) <= 1 else { return false }
        let difference = normalized.difference(from: known)
        return difference.insertions.count <= 1 && difference.removals.count <= 1
    }

    /// Whether ignoring this option could make the connection less secure than the URL intends, or select a different
    /// server or database.
    func mayMatter(withValue value: Substring) -> Bool {
        let onlyPermits = words.first == "allow" && value == "true"
        let onlyCreates = words.first == "create"
        guard !onlyPermits, !onlyCreates, !Self.tuningParts.contains(where: normalized.contains) else { return false }
        if ["server", "path", "name"].contains(normalized) || URLScheme.tlsWords.contains(value.lowercased()[...]) {
            return true
        }
        return Self.sensitiveParts.contains(where: normalized.contains) || !Self.sensitiveWords.isDisjoint(with: words)
    }
}
