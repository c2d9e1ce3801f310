/// What a node keeps under the key of a lock.
///
/// An exclusive lock of this library is `TOKEN` or `TOKEN LABEL`: 40 hexadecimal digits, and the name of its holder in at
/// most ``Limits/labelBytes`` bytes of printable ASCII. Anybody may have written the value: a longer label is cut, and
/// must be escaped before people see it.
package enum StoredValue: Hashable, Sendable {
    /// The label is empty if the holder does not name itself.
    case lock(Token, label: String)
    /// The marker of a client that has done the work.
    case done(Token, label: String)
    /// Holders beside each other: readers, or holders of permits. See ``Mode/heading``.
    case rows(permits: Int?, [Row])
    /// The value of another client.
    case other([UInt8])

    /// One of the holders beside each other, or a writer that waits for readers.
    package struct Row: Hashable, Sendable {
        package var token: Token
        package var label: String
        /// By the node's clock, in milliseconds since 1970; not negative.
        var end: Int64
        var isWaiting = false
    }

    package init(_ bytes: [UInt8]) {
        let text = String(decoding: bytes, as: UTF8.self)
        if let (token, label) = Self.owner(bytes[...]) {
            self = .lock(token, label: label)
        } else if text.utf8.starts(with: Command.markerPrefix.utf8),
            let (token, label) = Self.owner(bytes.dropFirst(Command.markerPrefix.utf8.count))
        {
            self = .done(token, label: label)
        } else if let rows = Self.rows(text) {
            self = rows
        } else {
            self = .other(bytes)
        }
    }

    private static func owner(_ bytes: ArraySlice<UInt8>) -> (Token, label: String)? {
        let label = bytes.dropFirst(Token.digits)
        guard let token = Token(bytes.prefix(Token.digits)), label.isEmpty || label.first == 0x20 else { return nil }
        return (token, cut(label.dropFirst()))
    }

    /// The text of a label or of another client's value, cut to the length of a label.
    package static func cut(_ bytes: some Collection<UInt8>) -> String {
        String(decoding: bytes.prefix(Limits.labelBytes), as: UTF8.self) + (bytes.count > Limits.labelBytes ? "…" : "")
    }

    private static func rows(_ text: String) -> StoredValue? {
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
        let heading = "\(lines[0])\n"
        var permits: Int?
        if heading != Mode.sharedHeading {
            guard heading.utf8.starts(with: Mode.permitsHeading.utf8),
                let count = Int(lines[0].dropFirst(Mode.permitsHeading.count)), (1...Limits.permits).contains(count)
            else { return nil }
            permits = count
        }
        var rows: [Row] = []
        for line in lines.dropFirst() {
            let words = line.split(separator: " ", maxSplits: 3)
            guard words.count >= 3, let end = Int64(words[0]), end >= 0, let token = Token([UInt8](words[1].utf8))
            else {
                return nil
            }
            let label = words.count > 3 ? cut(words[3].utf8) : ""
            rows.append(Row(token: token, label: label, end: end, isWaiting: words[2] == "w"))
        }
        return rows.isEmpty ? nil : .rows(permits: permits, rows)
    }

    /// The value without rows whose time is over. The key lasts as long as the last of them.
    ///
    /// - Parameter remaining: How long the key lasts.
    func current(_ remaining: Nanoseconds) -> StoredValue {
        guard case .rows(let permits, let rows) = self, let last = rows.map(\.end).max() else { return self }
        let now = last - remaining.millisecondsRoundedUp
        return .rows(permits: permits, rows.filter { $0.end > now })
    }

    /// Whose key it is, one value for each holder.
    package var holders: [StoredValue] { if case .rows = self { rows(waiting: false) } else { [self] } }

    /// The writers for which the node keeps new readers out.
    package var writers: [StoredValue] { rows(waiting: true) }

    private func rows(waiting: Bool) -> [StoredValue] {
        guard case .rows(_, let rows) = self else { return [] }
        return rows.filter { $0.isWaiting == waiting }.map { .lock($0.token, label: $0.label) }
    }

    package var isMarker: Bool { if case .done = self { true } else { false } }

    /// The token and the label of one holder; nil for rows, and for the value of another client.
    package var owner: (token: Token, label: String)? {
        switch self {
        case .lock(let token, let label), .done(let token, let label): (token, label)
        case .rows, .other: nil
        }
    }
}
