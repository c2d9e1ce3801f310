/// An invalid setting. The message describes the valid form.
package struct SettingError: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) {
        self.description = description
    }
}

/// The value of a command line option or an environment variable, as the user wrote it.
package struct SettingText: Sendable {
    package let bytes: [UInt8]
    /// The name of the option or the variable, for error messages.
    package let source: String

    package init(_ bytes: [UInt8], source: String) {
        self.bytes = bytes
        self.source = source
    }

    package var text: String { String(decoding: bytes, as: UTF8.self) }

    package func number(in range: ClosedRange<Int>) throws(SettingError) -> Int {
        guard let number = Int(text), range.contains(number) else {
            throw SettingError(
                "\(source) is '\(text.withoutCredentials)'; it must be a number from \(range.lowerBound) to \(range.upperBound)"
            )
        }
        return number
    }

    /// Parses the text as a duration: a number of seconds, or a number with a unit (`500ms`, `10s`, `1.5m`, `2h`). The
    /// maximum is about 30 years.
    package func time(in range: ClosedRange<Duration>?) throws(SettingError) -> Duration {
        guard let time = Duration(argument: text) else {
            throw SettingError(
                "\(source) '\(text.withoutCredentials)' is not a valid duration; use seconds, or a number with a unit, as in 500ms, 1.5m, 2h"
            )
        }
        if let range, !range.contains(time) {
            throw SettingError(
                "\(source) is \(text.withoutCredentials); it must be from \(range.lowerBound.argument) to \(range.upperBound.argument)"
            )
        }
        return time
    }
}
