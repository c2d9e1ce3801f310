internal import RedlockJSON

/// One JSON object on one line. Its members are written in the order in which they are added.
package struct JSONObject {
    private var members: [JSON.Member] = []

    package init() {}

    /// Creates an event for a log, with its time and name.
    package init(event: String) {
        add("time", Timestamp.now)
        add("event", event)
    }

    package var text: String { json.compact }

    private var json: JSON { .object(members) }

    package mutating func add(_ name: String, _ value: String) { add(name, .string(value)) }

    package mutating func add(_ name: String, _ value: Int) { add(name, JSON(value)) }

    package mutating func add(_ name: String, _ value: Bool) { add(name, .bool(value)) }

    /// Adds a number, rounded to thousandths.
    package mutating func add(_ name: String, _ value: Double) {
        add(name, .decimal((value * 1_000).rounded() / 1_000))
    }

    package mutating func add(_ name: String, _ value: JSONObject) { add(name, value.json) }

    package mutating func add(_ name: String, _ values: [JSONObject]) { add(name, .array(values.map(\.json))) }

    package mutating func add(_ name: String, _ values: [String]) { add(name, .array(values.map { .string($0) })) }

    private mutating func add(_ name: String, _ value: JSON) { members.append(JSON.Member(name, value)) }
}
