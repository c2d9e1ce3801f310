/// What a lock excludes. It travels with the request and with each of its commands.
package enum Mode: Hashable, Sendable {
    /// One holder at a time.
    case exclusive
    /// One holder at a time, until one of them has marked the resource as done. After that, no more holders.
    case once
    /// Any number of holders, but none beside an exclusive one.
    case shared
    /// One holder for each of `count` permits, counted from zero. Which permit a request gets is chosen for each attempt.
    case permit(UInt16, of: UInt16)
    /// One holder at a time of several resources, of all of them or of none. The key is a ``NameList``.
    case several

    /// Whether others can hold the resource beside a holder in this mode. The key then has a row for each holder.
    package var hasRows: Bool {
        switch self {
        case .exclusive, .once, .several: false
        case .shared, .permit: true
        }
    }

    /// For messages.
    package var name: String {
        switch self {
        case .exclusive: "an exclusive lock"
        case .once: "work that is done once"
        case .shared: "a shared lock"
        case .permit: "a permit"
        case .several: "a lock of several resources"
        }
    }

    /// The first line of a key with rows. It names the mode. A line for each holder follows: the end of its
    /// lock by the node's clock, in milliseconds since 1970, its token, its permit or an `r` for a reader, and its label if it
    /// has one. A writer that waits for readers has a line too, with a `w`.
    package var heading: String {
        switch self {
        case .exclusive, .once, .several: ""
        case .shared: Self.sharedHeading
        case .permit(_, let count): "\(Self.permitsHeading)\(count)\n"
        }
    }

    package static let sharedHeading = "redlock:shared\n"
    package static let permitsHeading = "redlock:permits "
}
