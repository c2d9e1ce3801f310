internal import RedlockCore

/// One query to send to PostgreSQL: a prepared statement or SQL text, with its parameters.
enum PostgreSQLCall {
    enum Parameter {
        case text(String)
        case bytes([UInt8])
    }

    case prepared(PostgreSQLStatements.Name, [Parameter])
    case text(String, [Parameter] = [])
}

extension SQLStatement {
    /// Returns the PostgreSQL queries that implement this statement. The last query provides the statement's result.
    func postgreSQLCalls(_ subscriptions: inout PostgreSQLSubscriptions) -> [PostgreSQLCall] {
        func own(_ statement: PostgreSQLStatements.Name, _ key: [UInt8], _ ownerID: OwnerID, _ number: Int64)
            -> [PostgreSQLCall]
        {
            [.prepared(statement, [.bytes(key), .text(ownerID.description), .text(String(number))])]
        }
        func notifying(_ statement: PostgreSQLStatements.Name, _ key: [UInt8], _ ownerID: OwnerID) -> [PostgreSQLCall] {
            let channel = PostgreSQLChannel(key)
            return [
                .prepared(
                    statement,
                    [.bytes(key), .text(ownerID.description), .text(channel.name), .text(String(channel.number))])
            ]
        }
        switch self {
        case .acquire(let key, let ownerID, let milliseconds, let label, _):
            let parameters: [PostgreSQLCall.Parameter] = [
                .bytes(key), .text(ownerID.description), .text(String(milliseconds)), .text(label),
            ]
            return [.prepared(.take, parameters)]
        case .extend(let key, let ownerID, let milliseconds): return own(.extend, key, ownerID, milliseconds)
        case .shorten(let key, let ownerID, let milliseconds): return own(.shorten, key, ownerID, milliseconds)
        case .pass(let key, let ownerID, let next, let label):
            return [.prepared(.pass, [.bytes(key), .text(ownerID.description), .text(next.description), .text(label)])]
        case .raise(let key, let ownerID, let token): return own(.raise, key, ownerID, token)
        case .state(let key): return [.prepared(.state, [.bytes(key)])]
        case .clear(let key, let ownerID):
            return [.prepared(.clear, [.bytes(key), .text(ownerID.description)])]
        case .free(let key, let ownerID): return notifying(.free, key, ownerID)
        case .announce(let key, let ownerID): return notifying(.announce, key, ownerID)
        case .together(let changes):
            // The array elements need no escaping, because keys and labels are encoded in hexadecimal.
            func array(_ element: (SQLChange) -> String) -> PostgreSQLCall.Parameter {
                .text("{\"\(changes.map(element).joined(separator: "\",\""))\"}")
            }
            let parameters = [
                array { #"\\x"# + $0.key.hexadecimal }, array(\.ownerID.description), array { String($0.milliseconds) },
                array { $0.label.utf8.hexadecimal },
                array { PostgreSQLChannel($0.key).name },
                array { String(PostgreSQLChannel($0.key).number) },
            ]
            return [.prepared(.together, parameters)]
        case .write(let key, let value, let milliseconds):
            return [
                .prepared(
                    .write, [.bytes(key), .text(value.paddedVersion), .text(String(milliseconds)), .text(value.text)])
            ]
        case .holder(let key): return [.prepared(.holder, [.bytes(key)])]
        case .counter(let key): return [.prepared(.counter, [.bytes(key)])]
        case .clock: return [.prepared(.clock, [])]
        case .serverInfo: return [.prepared(.serverInfo, [])]
        case .canReadStandbys: return [.text(PostgreSQLStatements.canReadStandbys)]
        case .standbys: return [.text(PostgreSQLStatements.standbys)]
        case .heldCommits: return PostgreSQLStatements.heldCommits.map { .text($0) }
        case .clean(let cursor, let horizon):
            return [
                .prepared(.limitCleaning, []), .prepared(.raiseMark, [.text(String(horizon))]),
                .prepared(.clean, [.text(cursor), .text(String(horizon))]),
            ]
        case .replaceMarker(let text, let earlier): return [.prepared(.replaceMarker, [.text(text), .text(earlier)])]
        case .subscribe(let key): return subscriptions.add(key)
        case .unsubscribe(let key): return subscriptions.remove(key)
        }
    }
}
