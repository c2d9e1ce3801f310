internal import RedlockCore
internal import RedlockRedis

// Each partition has a driver of its own, with its own engine and connections. They share nothing but the observers.

extension Redlock {
    /// The driver for what concerns no lock: the clock, pauses and observers.
    var driver: Driver { drivers[0] }

    func partition(of key: [UInt8]) -> Int {
        drivers.count == 1 ? 0 : Partition(ofKey: key, count: drivers.count).index
    }

    func driver(for key: [UInt8]) -> Driver { drivers[partition(of: key)] }

    /// - Throws: ``RedlockError`` with the code `invalidArgument` if several resources are not in one partition.
    func driver(for request: borrowing AcquireRequest, of resource: Resource) throws(RedlockError) -> Driver {
        guard drivers.count > 1, resource.isSeveral else { return driver(for: request.key) }
        let keys = NameList.names(in: request.key)
        // Names that share a partition by chance would work in a trial, and fail in production.
        guard let tag = HashSlot.tag(of: keys[0]), keys.allSatisfy({ HashSlot.tag(of: $0) == tag }) else {
            throw RedlockError(
                .invalidArgument,
                "with partitions, resources that are locked together need the same hash tag, such as {order:7}:items and {order:7}:total",
                resource: resource)
        }
        return driver(for: keys[0])
    }
}

extension Redlock.Configuration {
    package func checkPartitions() throws(RedlockError) {
        guard Partition.counts.contains(partitions) else {
            throw RedlockError(
                .invalidArgument, "partitions is \(partitions); it must be from 1 to \(Partition.counts.upperBound)")
        }
        guard partitions == 1 || HashSlot.tag(of: keyPrefixBytes) == nil else {
            throw RedlockError(
                .invalidArgument,
                "the hash tag of the key prefix would put all locks into one partition; remove its braces")
        }
    }
}
