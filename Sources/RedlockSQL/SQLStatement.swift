internal import RedlockCore

/// An operation on the lock table, independent of the SQL dialect. Each row represents one resource: its key, the
/// holder's owner ID, the expiry by the server's clock, and the fencing counter.
enum SQLStatement: Hashable, Sendable {
    /// Stores the owner ID and the holder's label if the key is free, and no waiter is ahead. See ``SQLResult/isTaken``.
    ///
    /// - Parameters:
    ///   - isContended: If true, a refused acquire must not lock the row. Such a row lock would make competing clients
    ///     wait for each other's commits.
    ///   - place: The request's place in the queue; nil for a repair, which precedes all waiters.
    case acquire(
        key: [UInt8], ownerID: OwnerID, milliseconds: Int64, label: String, isContended: Bool, place: SQLPlace?)
    /// Extends the key's expiry to `milliseconds` from now if the key has this owner ID. Never shortens the expiry.
    case extend(key: [UInt8], ownerID: OwnerID, milliseconds: Int64)
    /// Sets the key's expiry to `milliseconds` from now if the key has this owner ID. Reports a changed row on success.
    case shorten(key: [UInt8], ownerID: OwnerID, milliseconds: Int64)
    /// Gives the key another owner ID or label if it has this owner ID, and notifies the followers. Keeps the expiry.
    case pass(key: [UInt8], ownerID: OwnerID, to: OwnerID, label: String)
    /// Raises the fencing counter to `token` if the key has this owner ID and the counter is lower. Reports a changed
    /// row on success. With `followsAcquire`, it directly follows a contended acquire, and locks no row if that was refused.
    case raise(key: [UInt8], ownerID: OwnerID, token: Int64, followsAcquire: Bool = false)
    /// Reads a key's owner ID, remaining milliseconds and highest fencing token. Returns no row if the key is free.
    case state(key: [UInt8])
    /// Removes this owner ID from the key's row, even if the key has expired. Afterwards no renewal can succeed.
    case clear(key: [UInt8], ownerID: OwnerID)
    /// Frees the key if it has this owner ID, and notifies the first waiter, unless that is this request. Returns or
    /// changes a row on success.
    case free(SQLPlace, ownerID: OwnerID)
    /// Adds or renews the request's queue entry, if `ifHolding` says correctly whether the key has this owner ID.
    case join(SQLPlace, ownerID: OwnerID, label: String, ifHolding: Bool)
    /// Deletes the request's queue entry; if the request stays in the queue, only if the key has this owner ID. For a
    /// request that leaves, reports a changed row on success.
    case leave(SQLPlace, ownerID: OwnerID)
    /// Notifies the first waiter as ``free(_:ownerID:)`` does, if the key is free or being changed. With `ifWaiting`,
    /// only if the request has an entry.
    case passTurn(SQLPlace, ifWaiting: Bool)
    /// Reads the number of waiters ahead, and the milliseconds until the last of their entries expires.
    case ahead(SQLPlace)
    /// Reads the order and the label of the first waiters.
    case waiters(SQLPlace)
    /// Reads the state of places with distinct keys. Returns (hexadecimal key, owner ID, any value) for each held key,
    /// and (hexadecimal queue, number of waiters ahead, any value) for each place that has any.
    ///
    /// - Parameter renewingAs: If set, also adds or renews the entries, with this label. They must have the same
    ///   lifetime. The waiters ahead may then be left out for a held key.
    case places([SQLPlace], renewingAs: String?)
    /// Runs several acquires and releases of distinct keys, in order. Returns (hexadecimal key, owner ID, any value) for each
    /// changed key. The result may also list unchanged keys, with their holders' owner IDs.
    case together([SQLChange])
    /// Stores a value, unless the key already has the same or a higher version. The version is stored in the owner ID's
    /// column, and the text in the label's column.
    case write(key: [UInt8], VersionedValue, milliseconds: Int64)
    /// Reads a key's holder (in the format of ``StoredValue``) and remaining milliseconds. Returns no row if the key is
    /// free.
    case holder(key: [UInt8])
    /// Reads the fencing counter of a key. Returns no row if the key has no counter.
    case counter(key: [UInt8])
    /// Reads the server's clock, in microseconds since 1970.
    case clock
    /// Reads the server info, from which a ``Handshake`` is built.
    case serverInfo
    /// Returns 1 if this user may run ``standbys``.
    case canReadStandbys
    /// Reads how far the standbys have got; see ``ServerInfo/Persistence/readStandbys(_:)``.
    case standbys
    /// Returns 1 if a commit of this user has waited for a synchronous standby for 3 s or more.
    case heldCommits
    /// Replaces the data-loss marker in the table's version row, if the stored marker still equals `insteadOf`.
    case replaceMarker(String, insteadOf: String)
    /// Raises the ``LowWaterMark`` to `horizon`, or to the horizon of the server's clock if that is earlier. Then scans
    /// the page of rows after a cursor, and deletes the rows of released keys, and of keys that expired over 10 s ago.
    /// Rows with a fencing counter above the mark or `horizon` are kept. Returns the next cursor, or null if the page
    /// is not full. A cursor is a key in hexadecimal.
    case clean(after: String, horizon: Int64)
    case subscribe(key: [UInt8])
    case unsubscribe(key: [UInt8])

    var acquires: Bool {
        switch self {
        case .acquire: true
        case .together(let changes): changes.contains(where: \.isAcquire)
        default: false
        }
    }

    /// The number of rows that one clean-up scans.
    static let pageRows = 500
    /// The statement timeout of a clean-up. While an old transaction is open, a scan may have to skip millions of
    /// deleted rows. Lock commands wait for the scan, so the timeout is short.
    static let cleaningMilliseconds = 100
}

/// The rows that a statement returned, and the number of rows that it changed.
struct SQLResult: Hashable, Sendable {
    /// The column values of all returned rows, concatenated; empty if no row was returned.
    var row: [String?] = []
    /// The number of changed rows.
    var changed = 0

    /// Whether an acquire succeeded: it changed a row, and read back its own owner ID. The count of changed rows alone
    /// is not enough, because a trigger or a system-versioned table can report changes for a refused acquire.
    /// So does MySQL for its check of the queue.
    var isTaken: Bool { changed > 0 && !row.isEmpty }

    subscript(column: Int) -> Int64? {
        row.indices.contains(column) ? row[column].flatMap { Int64($0) } : nil
    }
}

/// The reason why a transaction was rolled back.
struct SQLFailure: Error, Hashable, Sendable {
    enum Scope: Hashable, Sendable {
        /// An immediate retry of the transaction may succeed, for example after a deadlock.
        case transient
        /// One statement timed out after a short wait for a row lock.
        case briefWait
        /// One statement failed, and the cause does not affect the other statements.
        case statement
        /// The failure is not specific to one statement, for example a missing table or a full disk.
        case server
    }

    var scope: Scope
    /// The index of the statement that failed; nil if the failure belongs to no statement, as with a failed commit.
    var statement: Int?
    /// A human-readable error message.
    var reason: String
    var kind = NodeError.Kind.other

    /// The kind of outage to report if this failure closes the connection.
    var outage: Outage { kind == .denied ? .denied : .turnedAway }
}
