package import RedlockCore
package import RedlockIO
package import RedlockRedis

#if PostgreSQL || MySQL
internal import RedlockSQL
#endif
#if Etcd
internal import RedlockEtcd
#endif

/// The links of a client. Those for confirmations are only opened and closed; nil for nodes that cannot be deposed.
package typealias ClientLinks = (commands: any NodeLinks, confirmations: (any NodeLinks)?)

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

    /// The links of a client, whose credentials may change, and a second set for ``Directive/beginConfirmation(node:_:)``.
    static func make(
        to addresses: [NodeAddress], loop: EventLoop, configuration: Redlock.Configuration, partition: Partition
    ) -> ClientLinks {
        let knownServers = addresses.map { _ in KnownServers(loop: loop) }
        var keys = KeySpace(prefix: configuration.keyPrefixBytes, partition: partition)
        keys.ownChannel = String(UInt32.random(in: 0 ... .max), radix: 16)
        func links(for purpose: RedisLinks.Purpose) -> any NodeLinks {
            make(
                to: addresses, loop: loop, identity: configuration.holder.identity,
                keys: keys, knownServers: knownServers,
                nodeTimeout: Nanoseconds(configuration.nodeTimeout), for: purpose,
                checksRecord: configuration.quarantine != .off)
        }
        let commands = links(for: configuration.isReadOnly ? .reading : .locks)
        let confirmations = links(for: .confirmations)
        let sources = addresses.map(configuration.source)
        guard sources.contains(where: { $0 != nil }) else { return (commands, confirmations) }
        return (RenewingLinks(commands, followers: confirmations, sources: sources, loop: loop), confirmations)
    }

    /// - Parameters:
    ///   - nodeTimeout: For stores that choose among the members of a node; nil to stay with one.
    ///   - isReadOnlyClient: Whether the doctor asks.
    package static func make(
        to addresses: [NodeAddress], loop: EventLoop, identity: ClientIdentity, keys: KeySpace = KeySpace(),
        knownServers: [KnownServers]? = nil, nodeTimeout: Nanoseconds? = nil, for purpose: RedisLinks.Purpose = .locks,
        checksRecord: Bool = false, isReadOnlyClient: Bool = false
    ) -> any NodeLinks {
        func links(of store: Store) -> any NodeLinks {
            switch store {
            #if PostgreSQL || MySQL
            case .postgreSQL, .mariaDB:
                return SQLLinks(
                    to: addresses, loop: loop, identity: identity, areForConfirmation: purpose == .confirmations)
            #endif
            #if Etcd
            case .etcd:
                return EtcdLinks(
                    to: addresses, loop: loop, identity: identity, nodeTimeout: nodeTimeout,
                    isReadOnlyClient: isReadOnlyClient)
            #endif
            // The URL of a store that is not built in is refused.
            default:
                let knownServers = knownServers ?? addresses.map { _ in KnownServers(loop: loop) }
                return RedisLinks(
                    to: addresses, knownServers: knownServers, identity: identity, keys: keys, for: purpose,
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
