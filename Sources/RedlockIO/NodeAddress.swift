internal import RedlockPlatform

/// Address and credentials of a node, from a URL: `redis://[[user]:password@]host[:port][/database]`, the same with
/// `rediss://` and options for TLS, `unix://[[user]:password@]/path[?db=database]`, or the URL of a ``Topology`` or of another ``Store``.
/// Each may have the option `password-file` instead of a password.
package struct NodeAddress: Hashable, Sendable {
    package enum Endpoint: Hashable, Sendable {
        case tcp(host: String, port: UInt16)
        case unix(path: String)
    }

    package var endpoint: Endpoint
    /// More members of the same cluster, or more Sentinels.
    package var otherMembers: [Endpoint] = []
    package var topology = Topology.single
    package var user: String?
    package var password: String?
    /// The file that has the password. Parsing does not read it.
    package var passwordFile: String?
    package var database: Int = 0
    package var store = Store.redis
    /// The database of a store that names its databases.
    package var databaseName: String?
    /// The schema of the table on PostgreSQL; nil for `public`.
    package var schema: String?
    /// Nil for a connection without TLS. For stores other than Redis: nil for what their client library does by itself.
    package var tls: TLSSettings?
    /// Options of the URL that libpq gets as they are.
    package var libpqOptions: [String: String] = [:]

    package static let defaultPort: UInt16 = 6379
    /// Most bytes of the path of a Unix socket: the size of `sun_path` without the terminating zero.
    package static let pathBytes = MemoryLayout.size(ofValue: sockaddr_un().sun_path) - 1
}

extension NodeAddress: CustomStringConvertible {
    /// The endpoint, safe to print: without user and password.
    package var description: String {
        let hosts = members.map(\.description).joined(separator: ",")
        return if case .sentinel(let name, _) = topology { "\(hosts)/\(name.printable)" } else { hosts }
    }

    package var members: [Endpoint] { [endpoint] + otherMembers }
}

extension NodeAddress.Endpoint: CustomStringConvertible {
    package var description: String {
        switch self {
        case .tcp(let host, let port): host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
        case .unix(let path): path.printable
        }
    }
}

// MARK: - Parsing

extension NodeAddress {
    /// Says what is wrong with a URL and how to write it. Never contains a password.
    package struct ParseError: Error, Hashable, CustomStringConvertible {
        package var description: String

        package init(description: String) { self.description = description }
    }

    static func error(_ url: String, _ what: String) -> ParseError {
        ParseError(description: "'\(withoutSecrets(url))': \(what)")
    }

    /// Advice on escaping, added to errors that an unescaped character in a password may have caused.
    static let writing = "in a password, write # as %23, ? as %3F, / as %2F, @ as %40, % as %25"

    package init(_ url: String) throws(ParseError) {
        guard let separator = url.firstRange(of: "://") else {
            // The text may be a password in the wrong place, so the part before an @ is not repeated.
            throw ParseError(
                description:
                    "'\(Self.withoutSecrets(url))' is not a node URL: write redis://host[:port] or unix:///path")
        }
        let scheme = url[..<separator.lowerBound].lowercased()
        let secret = try Self.withoutPasswordFile(url[separator.upperBound...], url: url)
        let rest = secret?.rest ?? url[separator.upperBound...]
        switch scheme {
        case "redis", "valkey": self = try Self.parseTCP(rest, url: url)
        case "unix", "redis+unix": self = try Self.parseUnix(rest, url: url)
        case "rediss", "valkeys": self = try Self.parseTLS(rest, url: url)
        default:
            if let address = try Self.parseTopology(rest, scheme: scheme, url: url) {
                self = address
            } else if let store = Store(scheme: scheme) {
                self = try Self.parse(rest, of: store, url: url)
            } else {
                throw Self.error(
                    url,
                    "unknown scheme; write redis://, rediss://, redis+sentinel://, redis+cluster://, unix://, postgres://, mysql:// or etcd://"
                )
            }
        }
        guard let secret else { return }
        guard store != .etcd || secret.user != nil else {
            throw Self.error(url, "the user is missing; write etcd://user@host")
        }
        (user, passwordFile) = (secret.user, secret.file)
    }

    private static func parseTCP(_ rest: Substring, url: String) throws(ParseError) -> NodeAddress {
        // The last @ ends the credentials, so a password may contain a slash.
        let (credentials, location) = splitAtLastAt(rest)
        if let mark = credentials.flatMap(firstMark), !optionsHoldAt(rest) {
            let raw = rest[mark]
            throw error(url, "in a password, write \(raw) as \(raw == "#" ? "%23" : "%3F")")
        }
        guard firstMark(in: rest) == nil else {
            throw error(
                url, "the only option here is ?password-file=FILE; write the database as a path: /1 (\(writing))")
        }
        let (user, password) = try parseCredentials(credentials, url: url)

        var authority = location
        var database = 0
        if let slash = location.firstIndex(of: "/") {
            authority = location[..<slash]
            let path = location[location.index(after: slash)...]
            if !path.isEmpty { database = try parseDatabase(path, url: url) }
        }

        let (host, port) = try parseAuthority(authority, url: url)
        return NodeAddress(
            endpoint: .tcp(host: SocketAddress.canonical(host.lowercased()), port: port), user: user,
            password: password, database: database)
    }

    private static func parseTLS(_ rest: Substring, url: String) throws(ParseError) -> NodeAddress {
        guard TLSSettings.isSupported else { throw error(url, TLSSettings.missing) }
        let location = splitAtLastAt(rest).after
        let mark = location.firstIndex(of: "?") ?? location.endIndex
        var address = try parseTCP(rest[..<mark], url: url)
        address.tls = try parseTLSOptions(location[mark...].dropFirst(), scheme: "rediss", url: url)
        return address
    }

    /// Options of a URL, without the `?`.
    static func parseTLSOptions(
        _ options: Substring, scheme: String, url: String
    ) throws(ParseError) -> TLSSettings {
        var settings = TLSSettings()
        for option in options.split(separator: "&") {
            let name = option.prefix { $0 != "=" }
            let value = try percentDecoded(option[name.endIndex...].dropFirst(), url: url)
            guard !value.isEmpty else { throw error(url, "the option \(name.printable) has no value") }
            switch name {
            case "ca": settings.authorities = value
            case "cert": settings.certificate = value
            case "key": settings.key = value
            case "name": settings.serverName = value
            case "accept-any-certificate" where value == "unsafe": settings.acceptsAnyCertificate = true
            case "accept-any-certificate":
                throw error(
                    url,
                    "the only value of accept-any-certificate is unsafe: an attacker in the network can then pose as the server"
                )
            default:
                throw error(
                    url,
                    "unknown option '\(name.printable)'; the options of \(scheme):// are ca=FILE, cert=FILE, key=FILE, "
                        + "name=HOST and password-file=FILE, with & between them"
                        + (scheme == "rediss" ? "" : "; docs/stores.md has more"))
            }
        }
        guard (settings.certificate == nil) == (settings.key == nil) else {
            throw error(url, "give both options cert and key, or neither")
        }
        return settings
    }

    /// Parses `host[:port]`. An IPv6 address must be in brackets.
    static func parseAuthority(
        _ authority: Substring, defaultPort: UInt16 = defaultPort, url: String
    ) throws(ParseError) -> (host: Substring, port: UInt16) {
        let host: Substring
        var portText: Substring?
        if authority.hasPrefix("[") {
            guard let close = authority.firstIndex(of: "]") else {
                throw error(url, "the closing ] of the IPv6 address is missing")
            }
            host = authority[authority.index(after: authority.startIndex)..<close]
            let after = authority[authority.index(after: close)...]
            guard after.isEmpty || after.hasPrefix(":") else {
                throw error(url, "only :port may follow ]")
            }
            portText = after.isEmpty ? nil : after.dropFirst()
        } else {
            let parts = authority.split(separator: ":", omittingEmptySubsequences: false)
            guard parts.count <= 2 else {
                throw error(url, "write an IPv6 address in brackets: redis://[::1]:6379 (\(writing))")
            }
            host = parts[0]
            portText = parts.count == 2 ? parts[1] : nil
        }
        guard !host.isEmpty else { throw error(url, "the host is missing; an @ must follow a password (\(writing))") }
        guard !host.utf8.contains(0x20), host.printable == host else {
            throw error(url, "a host name has no spaces or control characters")
        }
        // With a host of this name, two lists would count as one, and clients would not exclude each other.
        guard !host.contains("|") else {
            throw error(url, "'|' is no part of a host; between two lists of nodes, it is an entry of its own")
        }
        guard let portText else { return (host, defaultPort) }
        guard let port = UInt16(portText), port > 0, !portText.hasPrefix("+") else {
            throw error(
                url, "the port is not a number from 1 to 65535; an @ must follow a password (\(writing))")
        }
        return (host, port)
    }

    private static func parseUnix(_ rest: Substring, url: String) throws(ParseError) -> NodeAddress {
        let (credentials, location) = rest.hasPrefix("/") ? (nil, rest) : splitAtLastAt(rest)
        let (user, password) = try parseCredentials(credentials, url: url)
        var path = location
        var database = 0
        if let question = location.firstIndex(of: "?") {
            path = location[..<question]
            let option = location[location.index(after: question)...]
            guard option.hasPrefix("db="), !option.contains("&") else {
                throw error(url, "the only options are ?db=number and password-file=FILE (in a path, write ? as %3F)")
            }
            database = try parseDatabase(option.dropFirst(3), url: url)
        }
        let decoded = try percentDecoded(path, url: url)
        guard decoded.hasPrefix("/") else {
            throw error(
                url, "the path of a socket must be absolute: unix:///run/redis.sock; write @ as %40 (\(writing))")
        }
        guard decoded.utf8.count <= pathBytes, !decoded.utf8.contains(0) else {
            throw error(url, "the path of a socket has at most \(pathBytes) bytes, none of them zero")
        }
        return NodeAddress(endpoint: .unix(path: decoded), user: user, password: password, database: database)
    }

    static func parseDatabase(_ text: Substring, url: String) throws(ParseError) -> Int {
        guard let number = Int(text), number >= 0, number <= 65_535, !text.hasPrefix("+") else {
            // The text may be the end of a password. Quote it only if the URL shows it too.
            let shown = text.printable
            let quoted = withoutSecrets(url).hasSuffix(shown) ? " '\(shown)'" : ""
            throw error(url, "the database\(quoted) is not a number from 0 to 65535 (\(writing))")
        }
        return number
    }

    static func parseCredentials(
        _ text: Substring?, url: String
    ) throws(ParseError) -> (user: String?, password: String?) {
        guard let text else { return (nil, nil) }
        guard let colon = text.firstIndex(of: ":") else {
            throw error(url, "a password is missing; write user:password@ or :password@")
        }
        let user = try percentDecoded(text[..<colon], url: url)
        let password = try percentDecoded(text[text.index(after: colon)...], url: url)
        guard !password.isEmpty else { throw error(url, "the password is empty") }
        return (user.isEmpty ? nil : user, password)
    }

    /// Splits at the last byte `@`. An @ before a combining mark is not a character of its own, but it must hide a
    /// password too.
    static func splitAtLastAt(_ text: Substring) -> (before: Substring?, after: Substring) {
        guard let index = text.utf8.lastIndex(of: UInt8(ascii: "@")) else { return (nil, text) }
        return (text[..<index], text[text.utf8.index(after: index)...])
    }

    static func percentDecoded(_ text: Substring, url: String) throws(ParseError) -> String {
        func digit(_ byte: UInt8?) -> UInt8? {
            byte.flatMap { Character(UnicodeScalar($0)).hexDigitValue.map(UInt8.init) }
        }
        var bytes: [UInt8] = []
        var rest = text.utf8.makeIterator()
        while let byte = rest.next() {
            guard byte == UInt8(ascii: "%") else {
                bytes.append(byte)
                continue
            }
            guard let high = digit(rest.next()), let low = digit(rest.next()) else {
                throw error(url, "two hexadecimal digits must follow %; write a literal % as %25")
            }
            bytes.append(high << 4 | low)
        }
        guard let decoded = String(validating: bytes, as: UTF8.self) else {
            throw error(url, "the % escapes are not valid UTF-8; write a literal % as %25")
        }
        return decoded
    }
}

// MARK: - Showing

extension NodeAddress {
    /// Returns the URL, safe to print, with dots for every part that may be a password: the part before its last @, an
    /// invalid port, and values after ? or #.
    package static func withoutSecrets(_ url: String) -> String {
        guard let separator = url.firstRange(of: "://") else {
            // The scheme may have lost a slash.
            let scheme = ["redis:/", "valkey:/", "unix:/"].first {
                url.hasPrefix($0) && !url.dropFirst($0.count).contains("/")
            }
            let rest = scheme.map { url.dropFirst($0.count) } ?? url[...]
            let shown = (rest.contains("@") ? "" : scheme ?? "") + hidden(rest)
            let isAddress = shown.allSatisfy { $0.isLetter || $0.isNumber || ".:/[]?=&…@-_%".contains($0) }
            return isAddress ? shown.printable : "…"
        }
        let scheme = url[..<separator.lowerBound]
        let isScheme = scheme.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "+-.".contains($0)) }
        return isScheme ? scheme + "://" + hidden(url[separator.upperBound...]).printable : "…"
    }

    /// Hides secrets in the part after the scheme.
    private static func hidden(_ rest: Substring) -> String {
        if optionsHoldAt(rest), let mark = firstMark(in: rest) {
            let location = rest[..<mark]
            return location.utf8.contains(UInt8(ascii: "@")) ? "…" : hidden(location) + "?…"
        }
        let (credentials, location) = splitAtLastAt(rest)
        let end = firstMark(in: location) ?? location.endIndex
        guard credentials == nil else {
            return "…@" + hiddenPath(location[..<end]) + (end < location.endIndex ? "\(location[end])…" : "")
        }
        let (shown, isWhole) = hiddenLocation(location[..<end])
        return isWhole ? shown + hiddenOptions(location[end...]) : shown
    }

    /// If a URL has credentials, the text after the host may be the end of a password. Only a number is shown.
    private static func hiddenPath(_ location: Substring) -> String {
        // This is the path of a Unix socket.
        guard !location.hasPrefix("/") else { return String(location) }
        let (shown, isWhole) = hiddenPort(location.prefix { $0 != "/" })
        return isWhole ? shown + hiddenDatabase(location.drop { $0 != "/" }) : shown
    }

    private static func hiddenDatabase(_ path: Substring) -> String {
        path.dropFirst().allSatisfy(\.isNumber) ? String(path) : "/…"
    }

    /// Most digits of a number that is shown as a port.
    private static let longestPort = 5

    /// Hides an invalid port. `isWhole` is false if something was hidden.
    private static func hiddenPort(_ host: Substring) -> (String, isWhole: Bool) {
        func isAddress(_ text: Substring) -> Bool {
            text.prefix { $0 != "%" }.allSatisfy { $0.isHexDigit || ".:".contains($0) }
        }
        var start = host.startIndex
        if host.hasPrefix("[") {
            let end = host.firstIndex(of: "]") ?? host.endIndex
            guard isAddress(host[..<end].dropFirst()) else { return ("[…", false) }
            start = end
        } else if host.contains("::"), isAddress(host) {
            // This is an IPv6 address without brackets.
            return (String(host), true)
        }
        guard let colon = host[start...].firstIndex(of: ":") else { return (String(host), true) }
        let port = host[host.index(after: colon)...]
        let digits = port.first == "+" || port.first == "-" ? port.dropFirst() : port
        guard digits.count <= longestPort, digits.allSatisfy({ $0.isASCII && $0.isNumber }) else {
            return (host[...colon] + "…", false)
        }
        return (String(host), true)
    }

    /// Hides secrets in host and path if there is no @ before them. A password may begin at a colon.
    private static func hiddenLocation(_ location: Substring) -> (String, isWhole: Bool) {
        let host = location.prefix { $0 != "/" }
        let path = location[host.endIndex...]
        let (shown, isWhole) = hiddenPort(host)
        guard isWhole else { return (shown, false) }
        return host.contains(":") ? (shown + hiddenDatabase(path), true) : (shown + path, true)
    }

    /// Hides the values of options, because other clients accept `?password=…`. A database number is shown.
    private static func hiddenOptions(_ text: Substring) -> String {
        guard let mark = text.first else { return "" }
        let options = text.dropFirst().split(separator: "&", omittingEmptySubsequences: false)
        let shown = options.map { option in
            let isDatabase = option.hasPrefix("db=") || option.count <= longestPort && option.allSatisfy(\.isNumber)
            return isDatabase ? String(option) : option.firstIndex(of: "=").map { option[...$0] + "…" } ?? "…"
        }
        return String(mark) + shown.joined(separator: "&")
    }

    /// Finds the first ? or #, where options or a fragment may begin.
    private static func firstMark(in text: Substring) -> Substring.Index? {
        text.utf8.firstIndex { $0 == UInt8(ascii: "?") || $0 == UInt8(ascii: "#") }
    }

    /// Whether the last @ seems to belong to the value of an option: `redis://host?password=p@ssword`.
    static func optionsHoldAt(_ rest: Substring) -> Bool {
        guard let mark = firstMark(in: rest), rest.utf8[mark] == UInt8(ascii: "?"),
            let at = rest.utf8.lastIndex(of: UInt8(ascii: "@")), mark < at
        else { return false }
        return rest[mark..<at].utf8.contains(UInt8(ascii: "="))
    }
}

extension String {
    fileprivate func firstRange(of text: String) -> Range<String.Index>? {
        var start = startIndex
        while start < endIndex {
            if self[start...].hasPrefix(text) { return start..<index(start, offsetBy: text.count) }
            start = index(after: start)
        }
        return nil
    }
}
