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

    /// Whether others can hold the resource beside a holder in this mode. A node then has a row for each holder, beside the key.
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
}
