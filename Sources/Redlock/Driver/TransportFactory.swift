package import RedlockCore
package import RedlockIO
package import RedlockRedis

#if PostgreSQL || MySQL
internal import RedlockSQL
#endif
#if Etcd
internal import RedlockEtcd
#endif

/// Makes the links to the nodes of a lock, by their stores.
package enum TransportFactory {
    /// Loads what a node needs from the disk, because the event loop must not. Returns why that has failed.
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

    /// The links of a client, whose credentials may change.
    static func make(
        to addresses: [NodeAddress], loop: EventLoop, configuration: Redlock.Configuration, partition: Partition
    ) -> any Transport {
        var keys = KeySpace(prefix: configuration.keyPrefixBytes, partition: partition)
        keys.ownChannel = String(UInt32.random(in: 0 ... .max), radix: 16)
        let transport = make(
            to: addresses, loop: loop, identity: configuration.holder.identity, keys: keys,
            nodeTimeout: Nanoseconds(configuration.nodeTimeout), for: configuration.isReadOnly ? .reading : .locks,
            checksMarker: configuration.quarantine != .off)
        let sources = addresses.map(configuration.source)
        return sources.contains { $0 != nil } ? CredentialRefresher(transport, sources: sources, loop: loop) : transport
    }

    /// - Parameters:
    ///   - nodeTimeout: For stores that choose among the members of a node; nil to stay with one.
    ///   - isReadOnlyClient: Whether the doctor asks.
    package static func make(
        to addresses: [NodeAddress], loop: EventLoop, identity: ClientIdentity, keys: KeySpace = KeySpace(),
        nodeTimeout: Nanoseconds? = nil, for purpose: RedisTransport.Purpose = .locks,
        checksMarker: Bool = false, isReadOnlyClient: Bool = false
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
            // The URL of a store that is not built in is refused.
            default:
                return RedisTransport(
                    to: addresses, loop: loop, identity: identity, keys: keys, for: purpose,
                    checksMarker: checksMarker)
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
