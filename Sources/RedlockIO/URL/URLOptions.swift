internal import RedlockPlatform

/// The options of one URL.
///
/// People paste their application's URL, with options for its client library. Rejecting all such options would be a
/// nuisance. Ignoring them all could silently turn off TLS, or put the lock on another server. So every store handles
/// an unsupported option by these rules:
///
/// - The option is rejected if it concerns security or the choice of the server.
/// - The option is rejected if it looks like a typo of a ``URLOption``.
/// - Any other option is ignored.
struct URLOptions {
    private static let limit = 64

    private var values: [URLOption: String] = [:]
    private(set) var ignored: [String] = []

    init(_ parts: URLParts) throws(NodeAddress.ParseError) {
        let store = parts.scheme.store
        let known = URLOption.all.filter { $0.stores.contains(store) }
        let pairs = parts.query.split(separator: "&")
        guard pairs.count <= Self.limit else { throw error("a URL can have at most \(Self.limit) options") }
        for (number, pair) in zip(1..., pairs) {
            let (rawName, rawValue) = pair.cut(at: "=")
            // Do not quote the text in the error: a word without `=` may be the end of a password.
            guard pair.contains("=") else { throw error("write options as NAME=VALUE (\(NodeAddress.escapingAdvice))") }
            // Reject a wrong separator between options, because the second option would be parsed as part of the first
            // option's value. A misplaced `?ssl=true` would silently have no effect, and a misplaced `;password=…`
            // might be printed.
            guard !rawValue.drop(while: { !";?, ".contains($0) }).contains("=") else {
                throw error("separate options with &, and write = in a value as %3D")
            }
            let name = OptionName(try NodeAddress.percentDecoded(rawName))
            // An unescaped `&` in a password makes the rest of the password look like another option. So after a
            // password, messages show the position of an unknown option instead of its name.
            let followsPassword = values[.password] != nil || values[.sentinelPassword] != nil
            let label = followsPassword ? "#\(number)" : name.description
            if let option = known.first(where: name.matches) {
                let value = try NodeAddress.percentDecoded(rawValue)
                guard !value.isEmpty || option == .password else { throw error("the option \(name) has no value") }
                values[option] = try self.value(of: option, or: value)
            } else if let intended = known.map(\.name).first(where: name.isNearMiss) {
                throw error("unknown option '\(label)'; did you mean '\(intended)'?")
            } else if name.mayMatter(withValue: rawValue) {
                throw error(
                    "the option '\(label)' is not supported for \(store.name), and may affect security or the choice of "
                        + "the server; `redlock help urls` lists the supported ones")
            } else {
                ignored.append(label)
            }
        }
    }

    subscript(option: URLOption) -> String? { values[option] }

    var forLibpq: [String: String] { URLOption.forLibpq.reduce(into: [:]) { $0[$1.name] = values[$1] } }

    /// Returns a setting that can be given as an option or elsewhere in the URL, such as `?db=2` or the path `/2`.
    /// `other` is the value from elsewhere, or empty. Throws if the URL has two different values.
    func value(of option: URLOption, or other: String) throws(NodeAddress.ParseError) -> String? {
        guard !other.isEmpty else { return values[option] }
        guard values[option, default: other] == other else {
            throw error("'\(option.name)' is given twice, with different values")
        }
        return other
    }

    /// Looks up the option's value in `meanings`. Returns nil if the option is absent, and throws if the value is
    /// unknown.
    func choice<Meaning>(_ option: URLOption, among meanings: [String: Meaning]) throws(NodeAddress.ParseError)
        -> Meaning?
    {
        guard let word = values[option] else { return nil }
        guard let meaning = meanings[word.lowercased()] else {
            throw error("invalid value; write \(option.name)=\(option.placeholder) (\(option.help))")
        }
        return meaning
    }

    func error(_ message: String) -> NodeAddress.ParseError { NodeAddress.error(message) }
}
