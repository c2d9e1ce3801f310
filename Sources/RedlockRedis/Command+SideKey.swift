package import RedlockCore

extension Command {
    /// What a node keeps beside the key of a lock.
    package enum SideKey: String, CaseIterable, Sendable {
        /// A sorted set of the requests that wait.
        case line
        /// A sorted set of the tokens of readers, or of holders of permits, by the end of their locks.
        case ends
        /// A hash with the permit and the label of each of these tokens.
        case holders

        /// `{r}:redlock-line` for the resource `r`, in the same hash slot; see ``Command/numberKey(of:)``. The two forms differ in
        /// their separators, so that the resources `r` and `{r}` share nothing.
        package func beside(_ key: [UInt8]) -> [UInt8] {
            key.contains(UInt8(ascii: "}")) ? key + "/\(suffix)".utf8 : [UInt8(ascii: "{")] + key + "}:\(suffix)".utf8
        }

        package var suffix: String { "redlock-\(rawValue)" }
    }
}
