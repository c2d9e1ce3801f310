import RedlockCore

/// Formats numbers and times for display.
package enum Format {
    /// In nanoseconds.
    package static let millisecond: Int64 = 1_000_000
    package static let second: Int64 = 1_000_000_000

    /// Formats a moment to the millisecond: `12.345 s`.
    package static func seconds(_ nanoseconds: Int64) -> String {
        nanoseconds >= Clock.never ? "never" : decimal(nanoseconds, per: second) + " s"
    }

    /// Formats whole microseconds exactly, as the value of an option: `1.5s`.
    package static func argument(_ nanoseconds: Int64) -> String {
        nanoseconds.isMultiple(of: millisecond)
            ? decimal(nanoseconds, per: second) + "s" : decimal(nanoseconds, per: millisecond) + "ms"
    }

    /// Formats a measured value, rounded to three decimals.
    package static func number(_ value: Double) -> String { decimal(Int64((value * 1_000).rounded()), per: 1_000) }

    /// The name of a resource: `a` for the first.
    package static func letter(_ resource: Int) -> String {
        String(decoding: SimulatedNode.key(of: resource), as: UTF8.self)
    }

    /// Formats a length of time in the unit that fits best.
    package static func length(_ nanoseconds: Int64) -> String {
        abs(nanoseconds) >= second
            ? decimal(nanoseconds, per: second) + " s" : decimal(nanoseconds, per: millisecond) + " ms"
    }

    /// Formats a measured length of time, rounded to three significant digits.
    package static func measured(_ nanoseconds: Int64) -> String {
        var unit: Int64 = 1
        while nanoseconds / unit >= 1_000 { unit *= 10 }
        return length((nanoseconds + unit / 2) / unit * unit)
    }

    /// The text that follows an outcome if a pause explains it; empty if there is no pause.
    static func pause(_ pause: Nanoseconds?) -> String {
        pause.map { "; the client was paused for at least \(length($0.count))" } ?? ""
    }

    /// Formats a number with up to three decimals, without trailing zeros.
    package static func decimal(_ number: Int64, per unit: Int64) -> String {
        let whole = abs(number) / unit
        let thousandths = abs(number) % unit * 1_000 / unit
        var text = (number < 0 ? "-" : "") + String(whole)
        if thousandths > 0 {
            var digits = padded(thousandths, toDigits: 3)
            while digits.last == "0" { digits.removeLast() }
            text += "." + digits
        }
        return text
    }

    /// Formats a number with separators between thousands: `1,234,567`.
    package static func grouped(_ number: Int) -> String {
        var text = ""
        for (index, digit) in String(abs(number)).reversed().enumerated() {
            if index > 0, index % 3 == 0 { text.append(",") }
            text.append(digit)
        }
        return (number < 0 ? "-" : "") + String(text.reversed())
    }

    /// Formats a count with its noun: `1 loss`, `1,234 losses`.
    package static func count(_ number: Int, _ one: String, _ several: String? = nil) -> String {
        "\(grouped(number)) \(number == 1 ? one : several ?? one + "s")"
    }

    package static func padded(_ number: Int64, toDigits digits: Int) -> String {
        let text = String(number)
        return String(repeating: "0", count: max(0, digits - text.utf8.count)) + text
    }
}

// The simulator counts nodes and clients from 0, and people count them from 1.
extension DefaultStringInterpolation {
    package mutating func appendInterpolation(node index: Int) { appendLiteral("node " + String(index + 1)) }
    package mutating func appendInterpolation(client index: Int) { appendLiteral("client " + String(index + 1)) }
}
