internal import RedlockCore

/// One query to send to PostgreSQL: a prepared statement or SQL text, with its parameters.
enum PostgreSQLCall {
    enum Parameter {
        case text(String)
        case bytes([UInt8])

        /// An array of words that need no escaping, such as numbers.
        static func array(_ words: [String]) -> Parameter { .text("{\"\(words.joined(separator: "\",\""))\"}") }

        static func array(_ keys: [[UInt8]]) -> Parameter { array(keys.map { #"\\x"# + $0.hexadecimal }) }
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
        func notifying(_ place: SQLPlace, _ argument: String) -> [PostgreSQLCall.Parameter] {
            let channel = PostgreSQLChannel(place.key)
            return [
                .bytes(place.key), .text(argument), .text(channel.name), .text(String(channel.number)),
                .bytes(place.queue), .text(place.entry.order.description),
            ]
        }
        switch self {
        case .acquire(let key, let ownerID, let milliseconds, let label, _, let place):
            let parameters: [PostgreSQLCall.Parameter] = [
                .bytes(key), .text(ownerID.description), .text(String(milliseconds)), .text(label),
                .bytes(place?.queue ?? []), .bytes(place?.row ?? []),
            ]
            return [.prepared(.take, parameters)]
        case .extend(let key, let ownerID, let milliseconds): return own(.extend, key, ownerID, milliseconds)
        case .shorten(let key, let ownerID, let milliseconds): return own(.shorten, key, ownerID, milliseconds)
        case .pass(let key, let ownerID, let next, let label):
            let channel = PostgreSQLChannel(key)
            let parameters: [PostgreSQLCall.Parameter] = [
                .bytes(key), .text(ownerID.description), .text(next.description), .text(label), .text(channel.name),
                .text(String(channel.number)),
            ]
            return [.prepared(.pass, parameters)]
        case .raise(let key, let ownerID, let token, _): return own(.raise, key, ownerID, token)
        case .state(let key): return [.prepared(.state, [.bytes(key)])]
        case .clear(let key, let ownerID):
            return [.prepared(.clear, [.bytes(key), .text(ownerID.description)])]
        case .free(let place, let ownerID): return [.prepared(.free, notifying(place, ownerID.description))]
        case .join(let place, let ownerID, let label, let ifHolding):
            let parameters: [PostgreSQLCall.Parameter] = [
                .bytes(place.key), .text(ownerID.description), .bytes(place.row), .text(String(place.lifetime)),
                .text(label), .text(String(ifHolding)),
            ]
            return [.prepared(.join, parameters)]
        case .leave(let place, let ownerID):
            let parameters: [PostgreSQLCall.Parameter] = [
                .bytes(place.key), .text(ownerID.description), .bytes(place.row),
                .text(String(place.entry.staysInQueue)),
            ]
            return [.prepared(.leave, parameters)]
        case .passTurn(let place, let ifWaiting): return [.prepared(.passTurn, notifying(place, String(ifWaiting)))]
        case .ahead(let place): return [.prepared(.ahead, [.bytes(place.queue), .bytes(place.row)])]
        case .waiters(let place): return [.prepared(.waiters, [.bytes(place.queue)])]
        case .places(let places, let label):
            let parameters: [PostgreSQLCall.Parameter] = [
                .array(places.map(\.key)), .array(places.map(\.queue)), .array(places.map(\.row)),
                .text(String(label == nil ? 0 : places[0].lifetime)), .text(label ?? ""),
            ]
            return [.prepared(.places, parameters)]
        case .together(let changes):
            let channels = changes.map { PostgreSQLChannel($0.key) }
            let parameters: [PostgreSQLCall.Parameter] = [
                .array(changes.map(\.key)), .array(changes.map(\.ownerID.description)),
                .array(changes.map { String($0.milliseconds) }), .array(changes.map(\.label.utf8.hexadecimal)),
                .array(channels.map(\.name)), .array(channels.map { String($0.number) }),
                .array(changes.map(\.place.queue)),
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
