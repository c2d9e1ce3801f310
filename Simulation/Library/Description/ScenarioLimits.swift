package import RedlockCommandSupport

/// Limits on the size of a scenario, so that a mistake in a generated file is refused quickly.
///
/// Each limit is far above what people write. Whatever `--save` writes is within them too: a line for each fault and
/// step, and fewer than a hundred settings.
package enum ScenarioLimits {
    static let lineBytes = 65_536
    static let lines = 25_000
    /// The maximum number of faults and steps in a run. Each occurrence of a recurring fault counts.
    static let events = 20_000

    /// Throws if the file has too many lines, or a line that is too long. Reads only bytes, which is many times faster
    /// than splitting the text into words.
    package static func check(_ text: String, of file: String) throws(UsageError) {
        var number = 1
        var length = 0
        for byte in text.utf8 {
            guard number <= lines else {
                throw UsageError("\(file) has more than \(lines) lines; use `every` for a fault that recurs")
            }
            if byte == UInt8(ascii: "\n") {
                number += 1
                length = 0
            } else {
                length += 1
            }
            guard length <= lineBytes else {
                throw UsageError("\(file):\(number): the line is longer than \(lineBytes) bytes")
            }
        }
    }

    static func checkEvents(count: Int) throws(UsageError) {
        guard count > events else { return }
        throw UsageError("the run has more than \(events) faults and steps; remove some, or lower --duration")
    }
}
