internal import RedlockCore
package import RedlockIO

extension Redlock.Configuration {
    /// How a client names itself on the nodes; see ``holder``.
    public struct Holder: Hashable, Sendable {
        private let isNamed: Bool
        private let text: String

        /// The names of host and process, such as `web-3 pid=4711 start=2026-02-03T04:05:06Z`.
        public static let process = Holder(isNamed: true, text: "")

        /// Host and process, and then this text, such as the name of a job: at most 40 bytes of printable ASCII.
        public static func process(adding text: String) -> Holder { Holder(isNamed: true, text: text) }

        /// No name. A key holds an owner ID alone, and connections have no name.
        public static let anonymous = Holder(isNamed: false, text: "")

        /// The name of this process now: a child process has another one.
        package var identity: ClientIdentity { isNamed ? .process(adding: text) : .anonymous }

        func check() throws(RedlockError) {
            try refuseURL(Array(text.utf8), as: "the text of holder")
            guard text.utf8.count <= Limits.holderBytes, text.utf8.allSatisfy({ (0x20...0x7e).contains($0) }) else {
                throw RedlockError(
                    .invalidArgument,
                    "the text of holder has \(text.utf8.count) bytes; it must have at most \(Limits.holderBytes) bytes, "
                        + "all of them printable ASCII")
            }
        }
    }
}
