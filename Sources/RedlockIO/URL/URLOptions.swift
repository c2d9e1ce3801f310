internal import RedlockPlatform

/// The options of one URL.
///
/// People paste their application's URL, with options for its client library. To refuse them all is a nuisance. To ignore them all
/// could turn off TLS in silence, or lock on another server. The rule, for every store: *an option that concerns security or the
/// choice of the server is honoured or refused, a near miss of a ``URLOption`` is refused, and the rest is ignored.*
struct URLOptions {
    private var values: [URLOption: String] = [:]
    private(set) var ignored: [String] = []

    init(_ parts: URLParts) throws(NodeAddress.ParseError) {
        let store = parts.scheme.store
        let known = URLOption.all.filter { $0.stores.contains(store) }
        for (number, pair) in zip(1..., parts.query.split(separator: "&")) {
            let (rawName, rawValue) = pair.cut(at: "=")
            // A word without `=` may be the end of a password, so the message does not repeat it.
            guard pair.contains("=") else { throw error("write options as NAME=VALUE (\(NodeAddress.escapingAdvice))") }
            // As part of a value, `?ssl=true` would be lost, and `;password=` might be printed.
            guard !rawValue.drop(while: { !";?, ".contains($0) }).contains("=") else {
                throw error("separate options with &, and write = in a value as %3D")
            }
            let name = OptionName(try NodeAddress.percentDecoded(rawName))
            // After a password, an unknown name may be the rest of that password.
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

    /// The value of an option that the URL may also give in another place, where empty means not given. Throws if they differ.
    func value(of option: URLOption, or other: String) throws(NodeAddress.ParseError) -> String? {
        guard !other.isEmpty else { return values[option] }
        guard values[option, default: other] == other else {
            throw error("'\(option.name)' is given twice, with different values")
        }
        return other
    }

    /// The meaning of an option that takes one of a few words; nil if it is not given.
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
