internal import RedlockIO
package import RedlockJSON

extension JSON {
    /// Creates an event for a log, with its time and name.
    package init(event: String) { self = .record(["time": .string(WallClock.text), "event": .string(event)]) }
}
