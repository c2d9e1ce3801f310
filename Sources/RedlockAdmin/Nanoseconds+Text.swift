package import RedlockCore

extension Nanoseconds {
    /// The duration as short text in a suitable unit, rounded toward zero: `250 µs`, `1.25 ms`, `7.2 s`, `5 min`.
    package var text: String {
        let magnitude = abs(count)
        let sign = count < 0 ? "-" : ""
        return switch magnitude {
        case ..<1_000: "0 µs"
        case ..<1_000_000: sign + "\(magnitude / 1_000) µs"
        case ..<10_000_000: sign + Self.hundredths(magnitude / 10_000) + " ms"
        case ..<1_000_000_000: sign + "\(magnitude / 1_000_000) ms"
        case ..<10_000_000_000: sign + Self.tenths(magnitude / 100_000_000) + " s"
        case ..<120_000_000_000: sign + "\(magnitude / 1_000_000_000) s"
        case ..<7_200_000_000_000: sign + "\(magnitude / 60_000_000_000) min"
        case ..<172_800_000_000_000: sign + "\(magnitude / 3_600_000_000_000) h"
        default: sign + "\(magnitude / 86_400_000_000_000) d"
        }
    }

    /// The duration as text in whole seconds. Rounds up, so that a remaining time is never shown as zero.
    package var secondsText: String { "\(secondsRoundedUp) s" }

    private static func hundredths(_ number: Int64) -> String {
        "\(number / 100).\(number % 100 < 10 ? "0" : "")\(number % 100)"
    }

    private static func tenths(_ number: Int64) -> String {
        number % 10 == 0 ? "\(number / 10)" : "\(number / 10).\(number % 10)"
    }
}
