internal import RedlockPlatform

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
        if hasAtSignInOptions(rest), let mark = firstMark(in: rest) {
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
            let isDatabase =
                option.trimmingPrefix("db=").count <= longestPort
                && (option.hasPrefix("db=") || option.allSatisfy(\.isNumber))
            return isDatabase ? String(option) : option.firstIndex(of: "=").map { option[...$0] + "…" } ?? "…"
        }
        return String(mark) + shown.joined(separator: "&")
    }

    /// Finds the first ? or #, where options or a fragment may begin.
    private static func firstMark(in text: Substring) -> Substring.Index? {
        text.utf8.firstIndex { $0 == UInt8(ascii: "?") || $0 == UInt8(ascii: "#") }
    }

    /// Whether the last @ seems to belong to the value of an option: `redis://host?password=p@ssword`.
    static func hasAtSignInOptions(_ rest: Substring) -> Bool {
        guard let mark = firstMark(in: rest), rest.utf8[mark] == UInt8(ascii: "?"),
            let at = rest.utf8.lastIndex(of: UInt8(ascii: "@")), mark < at
        else { return false }
        return rest[mark..<at].utf8.contains(UInt8(ascii: "="))
    }
}
