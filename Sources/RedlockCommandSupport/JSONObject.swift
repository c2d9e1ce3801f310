internal import RedlockJSON

/// One JSON object on one line. Its members are written in the order in which they are added. Nil values are omitted.
package struct JSONObject {
    private var members: [JSON.Member] = []

    package init() {}

    /// Creates an event for a log, with its time and name.
    package init(event: String) {
        add("time", value: LogClock.now)
        add("event", value: event)
    }

    package var text: String { json.compact }

    private var json: JSON { .object(members) }

    package mutating func add(_ name: String, value: String?) { append(value.map(JSON.string), as: name) }

    package mutating func add(_ name: String, value: (some BinaryInteger)?) {
        append(value.map { JSON(Int($0)) }, as: name)
    }

    package mutating func add(_ name: String, value: Bool?) { append(value.map(JSON.bool), as: name) }

    /// Adds a number, rounded to thousandths.
    package mutating func add(_ name: String, value: Double?) {
        append(value.map { .decimal(($0 * 1_000).rounded() / 1_000) }, as: name)
    }

    package mutating func add(_ name: String, value: JSONObject?) { append(value?.json, as: name) }

    package mutating func add(_ name: String, values: [JSONObject]) { append(.array(values.map(\.json)), as: name) }

    package mutating func add(_ name: String, values: [String]) { append(.array(values.map(JSON.string)), as: name) }

    private mutating func append(_ value: JSON?, as name: String) {
        if let value { members.append(JSON.Member(name, value: value)) }
    }
}
