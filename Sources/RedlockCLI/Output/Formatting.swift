extension Double {
    /// The fraction as a percentage. The result is capped at one million per cent, because a server may report any
    /// value.
    var percent: String {
        let limit = 1_000_000.0
        let figure = (self * 100).rounded()
        return abs(figure) <= limit ? "\(Int(figure)) %" : "more than \(Int(limit)) %"
    }
}

extension Int {
    /// Returns the number, followed by a noun with a regular plural: `1 node`, `3 nodes`.
    func counting(_ noun: String) -> String { self == 1 ? "1 \(noun)" : "\(self) \(noun)s" }
}

extension Int64 {
    /// The byte count as text in kB, MB or GB.
    var bytes: String {
        switch self {
        case ..<10_485_760: "\(self / 1_024) kB"
        case ..<10_737_418_240: "\(self / 1_048_576) MB"
        default: "\(self / 1_073_741_824) GB"
        }
    }
}

extension [String] {
    /// The strings joined as an English list: `a`, `a and b`, `a, b and c`.
    var enumeration: String {
        count < 2 ? joined() : dropLast().joined(separator: ", ") + " and " + last!
    }
}
