package import NodeLinks
package import RedlockCore
internal import RedlockRedis

#if PostgreSQL || MySQL
internal import RedlockSQL
#endif
#if Etcd
internal import RedlockEtcd
#endif

/// Makes the links to the nodes of a lock, by their stores.
package enum StoreLinks {
    /// The links of a client, whose credentials may change.
    static func make(
        to addresses: [NodeAddress], loop: EventLoop, _ configuration: Redlock.Configuration
    ) -> any NodeLinks {
        let links = make(
            to: addresses, loop: loop, identity: configuration.holder.identity,
            nodeTimeout: Nanoseconds(configuration.nodeTimeout), quarantine: configuration.quarantineLength,
            isOnlooker: configuration.isOnlooker)
        let sources = addresses.map(configuration.source)
        return sources.contains { $0 != nil } ? RenewingLinks(links, sources: sources, loop: loop) : links
    }

    /// - Parameters:
    ///   - nodeTimeout: For stores that choose among the members of a node; nil to stay with one.
    ///   - quarantine: How long the client bars a server that may have lost locks.
    ///   - isOnlooker: Whether the client takes no locks. Its greetings write nothing.
    package static func make(
        to addresses: [NodeAddress], loop: EventLoop, identity: ClientIdentity, nodeTimeout: Nanoseconds? = nil,
        quarantine: Nanoseconds = .zero, isOnlooker: Bool = false
    ) -> any NodeLinks {
        func links(of store: Store) -> any NodeLinks {
            switch store {
            #if PostgreSQL || MySQL
            case .postgreSQL, .mariaDB:
                return SQLLinks(
                    to: addresses, loop: loop, identity: identity, claimant: isOnlooker ? .onlooker : .client,
                    quarantine: quarantine)
            #endif
            #if Etcd
            case .etcd:
                return EtcdLinks(
                    to: addresses, loop: loop, identity: identity, nodeTimeout: nodeTimeout, isOnlooker: isOnlooker)
            #endif
            // The URL of a store that is not built in is refused.
            default: return RedisLinks(to: addresses, loop: loop, identity: identity)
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
