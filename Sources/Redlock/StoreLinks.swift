package import NodeLinks
internal import RedlockCore
internal import RedlockRedis

#if PostgreSQL || MySQL
internal import RedlockSQL
#endif
#if Etcd
internal import RedlockEtcd
#endif

/// Makes the links to the nodes of a lock, by their stores.
package enum StoreLinks {
    #if PostgreSQL || MySQL || Etcd
    package static func make(
        to addresses: [NodeAddress], loop: EventLoop, identity: ClientIdentity
    ) -> any NodeLinks {
        var parts: [MixedLinks.Part] = []
        for store in Store.allCases {
            var nodes = NodeSet()
            for (node, address) in addresses.enumerated() where address.store == store { nodes.insert(node) }
            guard !nodes.isEmpty else { continue }
            let links = links(of: store, to: addresses, loop: loop, identity)
            if nodes.count == addresses.count { return links }
            parts.append(MixedLinks.Part(links, for: nodes))
        }
        return MixedLinks(parts)
    }

    private static func links(
        of store: Store, to addresses: [NodeAddress], loop: EventLoop, _ identity: ClientIdentity
    ) -> any NodeLinks {
        switch store {
        #if PostgreSQL || MySQL
        case .postgreSQL, .mariaDB: return SQLLinks(to: addresses, loop: loop, identity: identity)
        #endif
        #if Etcd
        case .etcd: return EtcdLinks(to: addresses, loop: loop, identity: identity)
        #endif
        // The URL of a store that is not built in is refused.
        default: return RedisLinks(to: addresses, loop: loop, identity: identity)
        }
    }
    #else
    package static func make(
        to addresses: [NodeAddress], loop: EventLoop, identity: ClientIdentity
    ) -> any NodeLinks {
        RedisLinks(to: addresses, loop: loop, identity: identity)
    }
    #endif
}
