internal import RedlockJSON

/// An error in a schedule.
package struct ScheduleError: Error, Hashable, CustomStringConvertible {
    package var description: String

    package init(_ description: String) {
        self.description = description
    }

    /// An error for a word that does not exist. It lists the words that do.
    static func unknown(_ what: String, word: String, among words: [String]) -> ScheduleError {
        ScheduleError("unknown \(what) \"\(word)\"; there are: \(words.joined(separator: ", "))")
    }

    /// The longest time in a schedule, in microseconds: one week.
    static let longest: Int64 = 604_800_000_000
}

/// Reads the members of an object by their types. Unknown members are an error.
struct JSONRecord {
    private let json: JSON
    private let what: String

    init(_ json: JSON, subject what: String, keys: [String]) throws(ScheduleError) {
        guard case .object(let members) = json else { throw ScheduleError("\(what) is not an object") }
        for member in members where !keys.contains(member.key) {
            throw .unknown("key of \(what)", word: member.key, among: keys)
        }
        self.json = json
        self.what = what
    }

    func has(_ key: String) -> Bool { json[key] != nil }

    func value(_ key: String) throws(ScheduleError) -> JSON {
        guard let value = json[key] else { throw ScheduleError("\(what) has no \"\(key)\"") }
        return value
    }

    func number(_ key: String, in range: ClosedRange<Int64>) throws(ScheduleError) -> Int64 {
        guard case .number(let number) = try value(key) else { throw ScheduleError("\"\(key)\" is not a number") }
        guard range.contains(number) else {
            throw ScheduleError(
                "\"\(key)\" is \(number); it must be from \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }

    func optionalNumber(_ key: String, in range: ClosedRange<Int64>) throws(ScheduleError) -> Int64? {
        has(key) ? try number(key, in: range) : nil
    }

    /// Reads a time: microseconds in the file, nanoseconds in memory.
    func time(_ key: String) throws(ScheduleError) -> Int64 {
        try number(key, in: 0...ScheduleError.longest) * 1_000
    }

    func optionalTime(_ key: String) throws(ScheduleError) -> Int64? {
        has(key) ? try time(key) : nil
    }

    func string(_ key: String) throws(ScheduleError) -> String {
        guard case .string(let string) = try value(key) else { throw ScheduleError("\"\(key)\" is not a string") }
        return string
    }

    /// Reads a word of a list, such as a kind of fault.
    func word<Word: CaseIterable & RawRepresentable<String>>(
        _ key: String, subject what: String
    ) throws(ScheduleError) -> Word {
        let text = try string(key)
        guard let word = Word(rawValue: text) else {
            throw .unknown(what, word: text, among: Word.allCases.map(\.rawValue))
        }
        return word
    }

    func optionalString(_ key: String) throws(ScheduleError) -> String? {
        has(key) ? try string(key) : nil
    }

    func optionalBool(_ key: String) throws(ScheduleError) -> Bool? {
        guard has(key) else { return nil }
        guard case .bool(let bool) = try value(key) else { throw ScheduleError("\"\(key)\" is neither true nor false") }
        return bool
    }

    func array(_ key: String, atMost count: Int) throws(ScheduleError) -> [JSON] {
        guard case .array(let elements) = try value(key) else { throw ScheduleError("\"\(key)\" is not an array") }
        guard elements.count <= count else {
            throw ScheduleError("\"\(key)\" has \(elements.count) elements; at most \(count) are allowed")
        }
        return elements
    }

    func numbers(_ key: String, in range: ClosedRange<Int64>, atMost count: Int) throws(ScheduleError) -> [Int64] {
        guard has(key) else { return [] }
        var numbers: [Int64] = []
        for element in try array(key, atMost: count) {
            guard case .number(let number) = element, range.contains(number) else {
                throw ScheduleError("\"\(key)\" must hold numbers from \(range.lowerBound) to \(range.upperBound)")
            }
            numbers.append(number)
        }
        return numbers
    }

    /// Reads a list of indices. It must have at least one, no index twice, and each below `count`.
    func indices(_ key: String, of noun: String, below count: Int) throws(ScheduleError) -> [Int] {
        var indices: [Int] = []
        for element in try array(key, atMost: count) {
            guard case .number(let number) = element else { throw ScheduleError("\"\(key)\" must hold numbers") }
            guard number >= 0, number < count else {
                throw ScheduleError("there is no \(noun) \(number): the run has \(count)")
            }
            guard !indices.contains(Int(number)) else { throw ScheduleError("\"\(key)\" names \(number) twice") }
            indices.append(Int(number))
        }
        guard !indices.isEmpty else { throw ScheduleError("\"\(key)\" is empty") }
        return indices
    }
}
