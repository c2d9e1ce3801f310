internal import RedlockCore
internal import RedlockRedis

// Each partition has its own driver, engine and connections. The partitions share only the observers.

extension Redlock {
    /// The driver of the first partition. Used for everything that does not belong to a specific lock: the clock,
    /// sleeps and observers.
    var driver: Driver { drivers[0] }

    func partition(of key: [UInt8]) -> Int {
        drivers.count == 1 ? 0 : Partition(ofKey: key, count: drivers.count).index
    }

    func driver(for key: [UInt8]) -> Driver { drivers[partition(of: key)] }

    /// Returns the driver of the partition that has the request's keys.
    ///
    /// - Throws: ``RedlockError`` with the code `invalidArgument` if the client has partitions, and the request has
    ///   several resources without a common hash tag.
    func driver(for request: borrowing AcquireRequest, of resource: Resource) throws(RedlockError) -> Driver {
        guard drivers.count > 1, resource.isSeveral else { return driver(for: request.key) }
        let keys = NameList.names(in: request.key)
        // Require a common hash tag, even if the keys are in the same partition by chance. Otherwise the same code
        // could pass a test with one set of keys, and fail in production with another.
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
