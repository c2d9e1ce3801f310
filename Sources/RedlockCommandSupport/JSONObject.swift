internal import RedlockJSON

/// One JSON object on one line. Its members are written in the order in which they are added.
package struct JSONObject {
    private var members: [JSON.Member] = []

    package init() {}

    /// Creates an event for a log, with its time and name.
    package init(event: String) {
        add("time", value: Timestamp.now)
        add("event", value: event)
    }

    package var text: String { json.compact }

    private var json: JSON { .object(members) }

    package mutating func add(_ name: String, value: String) { add(name, value: .string(value)) }

    package mutating func add(_ name: String, value: Int) { add(name, value: JSON(value)) }

    package mutating func add(_ name: String, value: Bool) { add(name, value: .bool(value)) }

    /// Adds a number, rounded to thousandths.
    package mutating func add(_ name: String, value: Double) {
        add(name, value: .decimal((value * 1_000).rounded() / 1_000))
    }

    package mutating func add(_ name: String, value: JSONObject) { add(name, value: value.json) }

    package mutating func add(_ name: String, values: [JSONObject]) { add(name, value: .array(values.map(\.json))) }

    package mutating func add(_ name: String, values: [String]) { add(name, value: .array(values.map { .string($0) })) }

    private mutating func add(_ name: String, value: JSON) { members.append(JSON.Member(name, value: value)) }
}
