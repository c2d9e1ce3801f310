extension Duration {
    /// The unit suffix of a duration argument. Keep the cases ordered from the smallest unit to the largest. Parsing
    /// must try `ms` before `s`, because `500ms` also ends in `s`.
    package enum Unit: String, CaseIterable, Sendable {
        case milliseconds = "ms"
        case seconds = "s"
        case minutes = "m"
        case hours = "h"
        case days = "d"

        var length: Duration {
            switch self {
            case .milliseconds: .milliseconds(1)
            case .seconds: .seconds(1)
            case .minutes: .seconds(60)
            case .hours: .seconds(3_600)
            case .days: .seconds(86_400)
            }
        }
    }

    /// Parses a duration argument such as `500ms`. Returns nil if the text is not a valid duration.
    package init?(argument text: String) {
        let named = Unit.allCases.first { text.hasSuffix($0.rawValue) }
        let unit = named ?? .seconds
        let number = text.dropLast(named?.rawValue.count ?? 0)
        guard let value = Double(number), number.allSatisfy({ $0.isNumber || $0 == "." }) else { return nil }
        let seconds = value * (unit.length / .seconds(1))
        // Reject huge values, so that the number of nanoseconds cannot overflow.
        guard seconds <= 1e9 else { return nil }
        self = .nanoseconds(Int64((seconds * 1e9).rounded()))
    }

    /// The duration as an argument, such as `90s` or `48h`. Uses the largest unit that gives a whole number, but never
    /// days. Fractions of a millisecond are rounded.
    package var argument: String {
        let unit =
            Unit.allCases.last { $0 != .days && attoseconds.isMultiple(of: $0.length.attoseconds) } ?? .milliseconds
        return self == .zero ? "0s" : "\(Int((self / unit.length).rounded()))\(unit.rawValue)"
    }
}
