package import RedlockCore
package import RedlockIO
package import RedlockRedis

#if PostgreSQL || MySQL
internal import RedlockSQL
#endif
#if Etcd
internal import RedlockEtcd
#endif

/// Creates the transport for a list of nodes, according to each node's store (Redis, SQL or etcd).
package enum TransportFactory {
    /// Preloads the files that a SQL or etcd node needs, because the event loop must not block on disk I/O. These files
    /// are the client library and, for etcd, the certificates. Returns an error message, or nil on success.
    static func prepare(_ address: NodeAddress) -> String? {
        #if Etcd
        if address.store == .etcd { return EtcdTransport.prepare(address) }
        #endif
        #if PostgreSQL || MySQL
        return SQLTransport.prepare(address)
        #else
        return nil
        #endif
    }

    /// Creates the transport for a client. If credentials can change at run time, the transport is wrapped in a
    /// `CredentialRefresher`.
    static func make(
        to addresses: [NodeAddress], loop: EventLoop, configuration: Redlock.Configuration, partition: Partition
    ) -> any Transport {
        var keys = KeySpace(prefix: configuration.keyPrefixBytes, partition: partition)
        keys.ownChannel = String(UInt32.random(in: 0 ... .max), radix: 16)
        let transport = make(
            to: addresses, loop: loop, identity: configuration.holder.identity, keys: keys,
            nodeTimeout: Nanoseconds(configuration.nodeTimeout), for: configuration.isReadOnly ? .reading : .locks,
            checksMarker: configuration.quarantine != .off, triesCommands: !configuration.isReadOnly)
        let sources = addresses.map(configuration.source)
        return sources.contains { $0 != nil } ? CredentialRefresher(transport, sources: sources, loop: loop) : transport
    }

    /// Creates a transport that uses the credentials in the addresses.
    ///
    /// - Parameters:
    ///   - nodeTimeout: The timeout per round trip. Only an etcd transport uses it, to close a connection on which a
    ///     request hangs. Nil sets no limit.
    ///   - isReadOnlyClient: Whether the client acquires no locks and only inspects the servers, as `redlock doctor`
    ///     does.
    package static func make(
        to addresses: [NodeAddress], loop: EventLoop, identity: ClientIdentity, keys: KeySpace = KeySpace(),
        nodeTimeout: Nanoseconds? = nil, for purpose: RedisTransport.Purpose = .locks,
        checksMarker: Bool = false, triesCommands: Bool = false, isReadOnlyClient: Bool = false
    ) -> any Transport {
        func makeTransport(of store: Store) -> any Transport {
            switch store {
            #if PostgreSQL || MySQL
            case .postgreSQL, .mariaDB:
                return SQLTransport(to: addresses, loop: loop, identity: identity)
            #endif
            #if Etcd
            case .etcd:
                return EtcdTransport(
                    to: addresses, loop: loop, identity: identity, nodeTimeout: nodeTimeout,
                    isReadOnlyClient: isReadOnlyClient)
            #endif
            // Only Redis reaches this case: URL parsing rejects stores that are not compiled in.
            default:
                return RedisTransport(
                    to: addresses, loop: loop, identity: identity, keys: keys, for: purpose,
                    checksMarker: checksMarker, triesCommands: triesCommands)
            }
        }
        #if PostgreSQL || MySQL || Etcd
        let stores = Store.allCases.filter { store in addresses.contains { $0.store == store } }
        if stores.count > 1 {
            let all = NodeSet(first: addresses.count)
            return MixedTransport(
                stores.map { store in
                    MixedTransport.Part(makeTransport(of: store), for: all.filter { addresses[$0].store == store })
                })
        }
        #endif
        return makeTransport(of: addresses[0].store)
    }
}
