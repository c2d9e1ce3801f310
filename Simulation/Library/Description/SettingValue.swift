import RedlockCommandSupport
import RedlockPlatform
import RedlockText

/// The unparsed value of a setting, as the user wrote it. If the value is invalid, each parsing method throws a
/// `UsageError` that names the setting and the accepted values.
package struct SettingValue: Sendable {
    let name: String
    let text: String
    /// What the user wrote, of which ``text`` may be a part.
    private var whole: String

    /// The longest time in a description, in nanoseconds.
    package static let longestTime = 86_400 * Format.second

    package init(name: String, text: String) {
        self.name = name
        self.text = text
        whole = text
    }

    func error(expected: String) -> UsageError {
        UsageError("\(name) is '\(whole)'; \(text == whole ? "it" : "'\(text)'") must be \(expected)")
    }

    func parts(separatedBy separator: String) -> [SettingValue] {
        text.split(separator: separator, omittingEmptySubsequences: false)
            .map {
                var part = SettingValue(name: name, text: String($0))
                part.whole = whole
                return part
            }
    }

    package func integer(in range: ClosedRange<Int>) throws -> Int {
        guard let number = Int(text), range.contains(number) else {
            throw error(expected: "a number from \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }

    /// Reads `all`, or a list such as `1,3-5`, in its order. The result counts from 0.
    func indices(count: Int, expected: String? = nil) throws -> [Int] {
        guard text != "all" else { return Array(0..<count) }
        let numbers = try parts(separatedBy: ",").flatMap { part in
            let ends = try? part.parts(separatedBy: "-").map { try $0.integer(in: 1...count) }
            guard let first = ends?.min(), let last = ends?.max() else {
                throw error(expected: expected ?? "all, or numbers from 1 to \(count)")
            }
            return first...last
        }
        return numbers.enumerated().filter { numbers.firstIndex(of: $1) == $0 }.map { $1 - 1 }
    }

    func choice<Choice: CaseIterable & RawRepresentable<String>>() throws -> Choice {
        guard let choice = Choice(rawValue: text) else {
            throw error(expected: Choice.allCases.map(\.rawValue).alternatives)
        }
        return choice
    }

    private enum Switch: String, CaseIterable {
        case on
        case off
    }

    func isOn() throws -> Bool { try choice() == Switch.on }

    /// Reads `20s`, `-1.5m` or one of the words, as nanoseconds. It is exact to the microsecond.
    package func time(
        atLeast least: Int64 = 0, atMost most: Int64 = longestTime, or words: [String: Int64] = [:]
    ) throws -> Int64 {
        if let time = words[text] { return time }
        let sign: Int64 = text.hasPrefix("-") ? -1 : 1
        let time = Duration(argument: String(text.trimmingPrefix(sign < 0 ? "-" : "+")))
            .map { sign * FaultSchedule.microseconds(Int64($0.attoseconds / 1_000_000_000) + 500) }
        guard let time, time == 0 || text.last?.isLetter == true, (least...most).contains(time) else {
            let range = "a time from \(Format.argument(least)) to \(Format.argument(most)), with a unit: ms, s, m or h"
            throw error(expected: (words.keys.sorted() + [range]).alternatives)
        }
        return time
    }

    /// Reads `10s..15s`, or a single time.
    func timeRange(atLeast least: Int64 = 0, or words: [String: Int64] = [:]) throws -> ClosedRange<Int64> {
        let ends = try parts(separatedBy: "..").map { try $0.time(atLeast: least, or: words) }
        guard let first = ends.first, let last = ends.last, ends.count <= 2, first <= last else {
            throw error(expected: "a time, or a range like 10s..15s")
        }
        return first...last
    }

    /// Reads `2.5%`, and returns that share of `whole`.
    func percentage(in range: ClosedRange<Double>, of whole: Double) throws -> Int64 {
        guard text.hasSuffix("%"), let percent = Double(text.dropLast()), range.contains(percent) else {
            throw error(expected: "a percentage from \(Int(range.lowerBound))% to \(Int(range.upperBound))%")
        }
        let share = percent * whole / 100
        guard abs(share - share.rounded()) < 0.000_1 else { throw error(expected: "a multiple of \(100 / whole)%") }
        return Int64(share.rounded())
    }

    /// Reads a rate such as `20/s` or `1/5m`, and returns the time between two events in nanoseconds. A bare number is
    /// per second.
    func interval() throws -> Int64 {
        let count = text.prefix { $0 != "/" }
        let unit = text.dropFirst(count.count + 1)
        let period = Duration(argument: unit.first?.isNumber == true ? String(unit) : "1\(unit)")
        guard let events = Double(count), let period, case let interval = period / .nanoseconds(1) / events,
            (100_000...Double(Self.longestTime)).contains(interval)
        else { throw error(expected: "a rate from 1/24h to 10000/s, such as 20/s or 1/5m") }
        return FaultSchedule.microseconds(Int64(interval.rounded()))
    }
}
