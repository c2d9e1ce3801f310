extension Duration {
    /// A unit in an argument. The cases are in the order of their lengths, and `ms` is before `s` because `s` is a
    /// suffix of it.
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

    /// Creates a duration from an argument such as `500ms`; nil if the text is none.
    package init?(argument text: String) {
        let named = Unit.allCases.first { text.hasSuffix($0.rawValue) }
        let unit = named ?? .seconds
        let number = text.dropLast(named?.rawValue.count ?? 0)
        guard let value = Double(number), number.allSatisfy({ $0.isNumber || $0 == "." }) else { return nil }
        let seconds = value * (unit.length / .seconds(1))
        // Beyond this, the number of nanoseconds would overflow.
        guard seconds <= 1e9 else { return nil }
        self = .nanoseconds(Int64((seconds * 1e9).rounded()))
    }

    /// The duration as an argument: a whole number of the largest unit up to hours that fits, otherwise rounded to
    /// milliseconds.
    package var argument: String {
        let unit =
            Unit.allCases.last { $0 != .days && attoseconds.isMultiple(of: $0.length.attoseconds) } ?? .milliseconds
        return self == .zero ? "0s" : "\(Int((self / unit.length).rounded()))\(unit.rawValue)"
    }
}
