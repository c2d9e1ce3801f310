// The options of the URLs of other stores. An application's DATABASE_URL can be pasted.

extension NodeAddress {
    /// They concern an application's own connections and pools. The lock has its own settings.
    private static func isIgnored(_ name: Substring) -> Bool {
        ["application_name", "charset", "connection_limit", "encoding", "parseTime", "pgbouncer", "reconnect"].contains(
            name)
            || name.hasPrefix("pool") || name.hasPrefix("keepalives") || name.lowercased().hasSuffix("timeout")
    }

    private static let passedOptions: Set<Substring> = [
        "channel_binding", "options", "sslnegotiation", "target_session_attrs",
    ]
    /// What the databases call the files for TLS.
    private static let synonyms: [Substring: Substring] = [
        "sslrootcert": "ca", "ssl-ca": "ca", "sslcert": "cert", "ssl-cert": "cert", "sslkey": "key", "ssl-key": "key",
    ]
    /// The modes of libpq, also by the names that MySQL has for them.
    private static let tlsModes = [
        "disable": "disable", "disabled": "disable", "allow": "allow", "prefer": "prefer", "preferred": "prefer",
        "require": "require", "required": "require", "verify-ca": "verify-ca", "verify_ca": "verify-ca",
        "verify-full": "verify-full", "verify_identity": "verify-full",
    ]

    /// - Parameter options: Without the `?`.
    mutating func readOptions(_ options: Substring, url: String) throws(ParseError) {
        var forTLS: [Substring] = []
        var mode: String?
        for option in options.split(separator: "&") {
            let name = option.prefix { $0 != "=" }
            let value = option[name.endIndex...].dropFirst()
            switch name {
            case _ where store == .etcd: forTLS.append(option)
            case _ where Self.isIgnored(name): continue
            case _ where Self.passedOptions.contains(name) && store == .postgreSQL:
                libpqOptions[String(name)] = try Self.percentDecoded(value, url: url)
            case "schema" where store == .postgreSQL: schema = try Self.parseSchema(value, url: url)
            case "sslmode", "ssl-mode":
                mode = Self.tlsModes[value.lowercased()]
                guard mode != nil else {
                    throw Self.error(url, "sslmode must be disable, allow, prefer, require, verify-ca or verify-full")
                }
            default: forTLS.append((Self.synonyms[name] ?? name) + option[name.endIndex...])
            }
        }
        guard mode != nil || !forTLS.isEmpty else { return }
        tls = try Self.parseTLSOptions(forTLS.joined(separator: "&")[...], scheme: store.scheme, url: url)
        switch mode {
        case "disable", "allow", "prefer":
            guard forTLS.isEmpty else {
                throw Self.error(url, "with options for TLS, sslmode must be require or stricter")
            }
            tls = nil
        case "require" where tls?.serverName != nil: mode = "verify-full"
        // libpq would check nothing if the file were missing.
        case "require" where tls?.authorities != nil: mode = "verify-ca"
        case "require": tls?.acceptsAnyCertificate = true
        default: break
        }
        if store == .postgreSQL { libpqOptions["sslmode"] = mode }
    }

    /// Accepts only names that need no escape in SQL. Returns nil for `public`, so that one node has one address.
    private static func parseSchema(_ name: Substring, url: String) throws(ParseError) -> String? {
        let isPlain = name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_" || $0 == "-") }
        guard isPlain, (1...63).contains(name.count), !name.hasPrefix("pg_") else {
            throw error(url, "a schema has 1 to 63 letters, digits, _ and -, and does not begin with pg_")
        }
        return name == "public" ? nil : String(name)
    }
}
