import Redlock
import RedlockAdmin
import RedlockCommandSupport
import RedlockCore
import RedlockIO
import RedlockJSON
import RedlockText

// Formats the status of locks as text and as JSON.

extension [LockStatus] {
    /// The statuses as a table: one row per node for a single lock, otherwise one row per lock.
    var text: String {
        guard count != 1 else { return first!.page }
        let hasValues = contains { $0.announcedValue != nil }
        func valueColumn(_ cell: String) -> [String] { hasValues ? [cell] : [] }
        let header =
            ["resource", "state", "left", "keys", "fencing", "waiting", "owner", "holder"] + valueColumn("announced")
        let rows = map { status in
            [
                status.resource.description,
                status.state.rawValue,
                status.remaining.map(LockStatus.seconds) ?? "-",
                "\(status.keys)/\(status.nodes.count)", status.fencingToken.map(String.init) ?? "-",
                status.queueLength,
            ] + status.shownOwners.cells + valueColumn(status.announcedValue?.printable ?? "-")
        }
        return Columns.table(header: header, rows: rows)
    }
}

extension LockStatus {
    /// The owners to display: the lock's holders or, if there are none, the client with the largest number of keys.
    var shownOwners: [Owner] { holders.isEmpty ? owner.map { [$0] } ?? [] : holders }

    /// The length of the wait queue, for display. A "+" marks a lower bound, because nodes report only the start of a
    /// long queue.
    fileprivate var queueLength: String {
        waiters.isEmpty ? "-" : "\(waiters.count)" + (waiters.count == Limits.reportedWaiters ? "+" : "")
    }

    fileprivate var page: String {
        // Only etcd has revisions.
        let hasRevisions = nodes.contains { $0.revision != nil }
        func revisionColumn(_ cell: String) -> [String] { hasRevisions ? [cell] : [] }
        let rows = nodes.map { node -> [String] in
            if let failure = node.failure {
                return [node.node, "-", "-", "-"] + revisionColumn("-") + [failure.text]
            }
            return [
                node.node, node.owner == nil ? "-" : node.remaining.map(Self.seconds) ?? "no expiry",
                node.fencingToken.map(String.init) ?? "-",
            ] + revisionColumn(node.revision.map(String.init) ?? "-") + node.owners.cells
        }
        let style: Console.Style = state == .held || state == .free ? .good : state == .unclear ? .bad : .warning
        let header = ["node", "left", "fencing"] + revisionColumn("revision") + ["owner", "holder"]
        let queue = waiters.enumerated().map { [String($0 + 1), $1.description] }
        return Columns.table(header: header, rows: rows) + "\n\n"
            + (queue.isEmpty ? "" : Columns.table(header: ["position", "waiter"], rows: queue) + "\n\n")
            + Console.styled("\(self).", style: style)
    }

    /// The status as a JSON object. Later releases may add fields and states; `version` changes only if the meaning of
    /// a field changes.
    var json: JSON {
        var object = JSON()
        object.add("schema", value: "redlock-status")
        object.add("version", value: 1)
        object.add("time", value: WallClock.text)
        object.add("resource", value: resource.jsonText)
        object.add("state", value: state.rawValue)
        object.add("exit_code", value: exitCode)
        owner?.add(to: &object)
        object.add("announced", value: announcedValue)
        if kind != .exclusive {
            object.add("kind", value: kind.rawValue)
            object.add("permits", value: permits)
            object.add("holders", values: holders.map(\.json))
            object.add("holder_count", value: holderCount)
        }
        if !waiters.isEmpty { object.add("waiters", values: waiters.map(\.json)) }
        object.add("remaining_us", value: remaining?.microseconds)
        object.add("fencing_token", value: fencingToken)
        if hasWaitingWriter { object.add("writer_waits", value: true) }
        object.add("keys", value: keys)
        object.add("answers", value: answers)
        object.add(
            "nodes",
            values: nodes.map { node in
                var object = JSON()
                object.add("node", value: node.node)
                node.owner?.add(to: &object)
                object.add("remaining_us", value: node.remaining?.microseconds)
                object.add("fencing_token", value: node.fencingToken)
                object.add("revision", value: node.revision)
                if let failure = node.failure {
                    object.add("failure", value: failure.kind.rawValue)
                    object.add("detail", value: failure.detail)
                }
                return object
            })
        return object
    }
}

extension [LockStatus.Owner] {
    /// The table cells "owner" and "holder": the abbreviated owner IDs, and the holder names.
    fileprivate var cells: [String] {
        guard let first else { return ["-", "-"] }
        guard !first.isForeign else { return ["-", "another program: \(first.id.printable)"] }
        return [
            listed { String($0.id.prefix(LockStatus.Owner.shownDigits)) },
            listed { $0.name.isEmpty ? "-" : $0.name.printable },
        ]
    }
}

extension LockStatus.Owner {
    fileprivate var json: JSON {
        var object = JSON()
        add(to: &object)
        return object
    }

    fileprivate func add(to object: inout JSON) {
        object.add("owner_id", value: id)
        if !name.isEmpty { object.add("holder", value: name) }
        if isForeign { object.add("foreign", value: true) }
    }
}

extension LockStatus.Waiter {
    fileprivate var json: JSON {
        var object = JSON()
        if !name.isEmpty { object.add("holder", value: name) }
        object.add("kind", value: kind.rawValue)
        return object
    }
}
