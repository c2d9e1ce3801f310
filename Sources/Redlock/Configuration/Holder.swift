internal import RedlockCore
package import RedlockIO

extension Redlock.Configuration {
    /// The label with which a client identifies itself on the nodes; see ``holder``.
    public struct Holder: Hashable, Sendable {
        private let isNamed: Bool
        private let text: String

        /// The host name, process ID and start time, such as `web-3 pid=4711 start=2026-02-03T04:05:06Z`.
        public static let process = Holder(isNamed: true, text: "")

        /// The host and process followed by `text`, such as the name of a service: at most 40 bytes of printable ASCII.
        public static func process(adding text: String) -> Holder { Holder(isNamed: true, text: text) }

        /// No label. A key holds only the owner ID, and connections have no name.
        public static let anonymous = Holder(isNamed: false, text: "")

        /// The identity of the current process. Computed on each access, because a forked child has a different process
        /// ID.
        package var identity: ClientIdentity { isNamed ? .process(adding: text) : .anonymous }

        func check() throws(RedlockError) {
            try refuseURL(Array(text.utf8), as: "the holder label")
            guard text.utf8.count <= Limits.holderBytes, text.utf8.allSatisfy({ (0x20...0x7e).contains($0) }) else {
                throw RedlockError(
                    .invalidArgument,
                    "the holder label has \(text.utf8.count) bytes; it must have at most \(Limits.holderBytes) bytes, "
                        + "all of them printable ASCII")
            }
        }
    }
}
