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
package enum StoreLinks {
    /// Loads what a node needs from the disk, because the event loop must not. Returns why that has failed.
    static func prepare(_ address: NodeAddress) -> String? {
        #if Etcd
        if address.store == .etcd { return EtcdLinks.prepare(address) }
        #endif
        #if PostgreSQL || MySQL
        return SQLLinks.prepare(address)
        #else
        return nil
        #endif
    }

    /// The links of a client, whose credentials may change.
    static func make(
        to addresses: [NodeAddress], loop: EventLoop, configuration: Redlock.Configuration, partition: Partition
    ) -> any NodeLinks {
        var keys = KeySpace(prefix: configuration.keyPrefixBytes, partition: partition)
        keys.ownChannel = String(UInt32.random(in: 0 ... .max), radix: 16)
        let links = make(
            to: addresses, loop: loop, identity: configuration.holder.identity, keys: keys,
            nodeTimeout: Nanoseconds(configuration.nodeTimeout), for: configuration.isReadOnly ? .reading : .locks,
            checksRecord: configuration.quarantine != .off)
        let sources = addresses.map(configuration.source)
        return sources.contains { $0 != nil } ? RenewingLinks(links, sources: sources, loop: loop) : links
    }

    /// - Parameters:
    ///   - nodeTimeout: For stores that choose among the members of a node; nil to stay with one.
    ///   - isReadOnlyClient: Whether the doctor asks.
    package static func make(
        to addresses: [NodeAddress], loop: EventLoop, identity: ClientIdentity, keys: KeySpace = KeySpace(),
        nodeTimeout: Nanoseconds? = nil, for purpose: RedisLinks.Purpose = .locks,
        checksRecord: Bool = false, isReadOnlyClient: Bool = false
    ) -> any NodeLinks {
        func links(of store: Store) -> any NodeLinks {
            switch store {
            #if PostgreSQL || MySQL
            case .postgreSQL, .mariaDB:
                return SQLLinks(to: addresses, loop: loop, identity: identity)
            #endif
            #if Etcd
            case .etcd:
                return EtcdLinks(
                    to: addresses, loop: loop, identity: identity, nodeTimeout: nodeTimeout,
                    isReadOnlyClient: isReadOnlyClient)
            #endif
            // The URL of a store that is not built in is refused.
            default:
                return RedisLinks(
                    to: addresses, loop: loop, identity: identity, keys: keys, for: purpose,
                    checksRecord: checksRecord)
            }
        }
        #if PostgreSQL || MySQL || Etcd
        let stores = Store.allCases.filter { store in addresses.contains { $0.store == store } }
        if stores.count > 1 {
            let all = NodeSet(first: addresses.count)
            return MixedLinks(
                stores.map { store in
                    MixedLinks.Part(links(of: store), for: all.filter { addresses[$0].store == store })
                })
        }
        #endif
        return links(of: addresses[0].store)
    }
}
