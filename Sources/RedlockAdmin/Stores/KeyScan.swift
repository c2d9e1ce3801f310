internal import RedlockRedis

/// Iterates over the keys of one Redis server with `SCAN`.
struct KeyScan {
    private let pattern: [UInt8]
    private let keysPerStep: Int
    /// The cursor for the next `SCAN`; nil once the scan has finished or failed.
    private(set) var cursor: String? = "0"

    /// Whether the server is asked to leave out the keys of other programs. Turns false if it refuses the script.
    var skipsForeignKeys = false

    struct Failure: Error {
        let reason: String
    }

    /// Creates a scan for the keys that have this prefix.
    init(prefix: [UInt8], keysPerStep: Int) {
        let special = [UInt8]("\\*?[]^-".utf8)
        pattern = prefix.flatMap { special.contains($0) ? [UInt8(ascii: "\\"), $0] : [$0] } + "*".utf8
        self.keysPerStep = keysPerStep
    }

    /// The next `SCAN` command. Send it on a connection that was opened with `expecting: .keys`.
    var question: [[UInt8]] {
        let command = skipsForeignKeys ? ["EVAL", Script.scanOwnKeys.source, "0"] : ["SCAN"]
        return (command + [cursor ?? "0", "MATCH"]).words + [pattern] + ["COUNT", String(keysPerStep)].words
    }

    /// Parses a `SCAN` reply, advances the cursor, and returns the keys.
    mutating func read(_ reply: Reply) -> Result<[[UInt8]], Failure> {
        if case .error = reply, skipsForeignKeys {
            // A user for monitoring may have no permission for scripts.
            skipsForeignKeys = false
            return .success([])
        }
        cursor = nil
        guard case .list(let parts) = reply, parts.count == 2, case .text(let next) = parts[0],
            case .list(let page) = parts[1]
        else {
            if case .error(let text) = reply { return .failure(Failure(reason: "SCAN: \(text)")) }
            return .failure(Failure(reason: "unexpected reply to SCAN"))
        }
        if next != "0" { cursor = next }
        var keys: [[UInt8]] = []
        for case .text(let text) in page {
            keys.append(text.unicodeScalars.map { UInt8(truncatingIfNeeded: $0.value) })
        }
        return .success(keys)
    }
}
