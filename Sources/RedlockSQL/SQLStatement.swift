internal import RedlockCore

/// What a SQL server is asked to do, whatever its dialect. One row of the table is one resource: its key, the owner ID of its holder,
/// when that expires by the server's clock, and its fencing counter.
enum SQLStatement: Hashable, Sendable {
    /// Gives the key this owner ID, and the label of its holder, if it is free. See ``SQLResult/isTaken``.
    ///
    /// - Parameter isContended: If so, a refusal must lock no row. Otherwise contenders would wait for each other's commits.
    case acquire(key: [UInt8], ownerID: OwnerID, milliseconds: Int64, label: String, isContended: Bool)
    /// Raises the expiry of the key to this time from now, and never lowers it, if it holds the owner ID.
    case extend(key: [UInt8], ownerID: OwnerID, milliseconds: Int64)
    /// Sets the expiry of the key to this time from now, if it holds the owner ID. Changes a row if so.
    case shorten(key: [UInt8], ownerID: OwnerID, milliseconds: Int64)
    /// Raises the fencing counter to the token, if the key holds the owner ID and its counter is lower. Changes a row if so.
    case raise(key: [UInt8], ownerID: OwnerID, token: Int64)
    /// Reads a key: its owner ID, for how many more milliseconds, and the highest fencing token. No row if the key
    /// is free.
    case state(key: [UInt8])
    /// Takes the owner ID out of the row of the key, whether or not it has expired. No extension can succeed after that.
    case clear(key: [UInt8], ownerID: OwnerID)
    /// Frees the key if it holds the owner ID, and notifies its subscribers. Returns or changes a row if so.
    case free(key: [UInt8], ownerID: OwnerID)
    /// Acquires and releases different keys, in their order. Reads three columns for each key that it changed: the key in hexadecimal
    /// digits, the owner ID, and a zero. It may also read other keys, with their own owner IDs.
    case together([SQLChange])
    /// Stores a value, unless the key has that version or a higher one. Version and text take the columns of owner ID and label.
    case write(key: [UInt8], VersionedValue, milliseconds: Int64)
    /// Reads who holds a key, as ``StoredValue`` has it, and for how many more milliseconds. No row if the key is free.
    case holder(key: [UInt8])
    /// Reads the fencing counter of a key. No row if it has none.
    case counter(key: [UInt8])
    /// Reads the server's clock, in microseconds since 1970.
    case clock
    /// Reads the columns of a ``Handshake``.
    case serverInfo
    /// Replaces the holder of the table's version row, if that is still the earlier one.
    case replaceMarker(String, insteadOf: String)
    /// Deletes the keys of one page that were released, or expired some time ago. Returns where to go on; null after the last key. Both cursors are
    /// keys, as hexadecimal digits.
    case clean(after: String)
    case subscribe(key: [UInt8])
    case unsubscribe(key: [UInt8])

}

/// What a statement did.
struct SQLResult: Hashable, Sendable {
    /// The values of all rows, one after the other; empty if there is no row.
    var row: [String?] = []
    /// How many rows were changed.
    var changed = 0

    /// Whether an acquire changed its row, and read its owner ID there. A change alone may be that of a trigger, or of a table with versions.
    var isTaken: Bool { changed > 0 && !row.isEmpty }

    subscript(column: Int) -> Int64? {
        row.indices.contains(column) ? row[column].flatMap { Int64($0) } : nil
    }
}

/// Why a transaction was rolled back.
struct SQLFailure: Error, Hashable, Sendable {
    enum Scope: Hashable, Sendable {
        /// The same transaction may succeed at once: a deadlock, for one.
        case transient
        /// One statement has waited briefly for a row, and given up.
        case briefWait
        /// One statement failed, for a reason of its own.
        case statement
        /// Every statement of this kind fails: the table is missing, the disk is full.
        case server
    }

    var scope: Scope
    /// The statement that failed; nil if the transaction failed when it was committed.
    var statement: Int?
    /// For people.
    var reason: String
    var kind = NodeError.Kind.other

    /// What it means if it ends a connection.
    var outage: Outage { kind == .denied ? .denied : .turnedAway }
}
