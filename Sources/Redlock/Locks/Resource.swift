internal import RedlockCore
internal import RedlockIO
internal import RedlockText

extension Redlock {
    /// The name of a locked resource: 1 to 1,024 bytes including the prefix. All byte values are allowed. A value can
    /// also be a group of 2 to 32 resources that are locked together. A name must not begin like a node's URL, such as
    /// `redis://`.
    ///
    /// The name is the Redis key, unchanged. So a lock excludes clients of other libraries that use the same key. Write
    /// a resource as a literal, `"invoice:\(id)"`, or create it from a string or from bytes. The locking functions also
    /// accept a `String` (``ResourceConvertible``).
    ///
    /// An array literal names several resources: either all are locked or none. Their order does not matter.
    ///
    /// ```swift
    /// try await redlock.withLock(["account:\(payer)", "account:\(payee)"], waitingUpTo: .seconds(5)) { _ in
    ///     try await transfer()
    /// }
    /// ```
    public struct Resource: Hashable, Sendable {
        /// One resource name, or several. This enum is no larger than a single array.
        private enum Name: Hashable, Sendable {
            case one([UInt8])
            /// Several names, sorted so that the order in which the caller gave them never matters.
            case several([[UInt8]])
        }

        private let name: Name

        /// The name, byte for byte. For several resources, each name is preceded by its two-byte length.
        public var bytes: [UInt8] {
            switch name {
            case .one(let bytes): bytes
            case .several(let names): NameList.joined(names)
            }
        }

        /// Creates a resource from the UTF-8 bytes of a string.
        public init(_ name: some StringProtocol) {
            self.name = .one([UInt8](name.utf8))
        }

        /// Creates a resource from bytes, which need not be text.
        public init(bytes: some Sequence<UInt8>) {
            name = .one([UInt8](bytes))
        }

        /// Creates a group of resources that are locked together: either all or none.
        ///
        /// - Parameter resources: 1 to 32 different resources.
        ///   ``Redlock/withLock(_:_:ttl:waitingUpTo:reentrant:isolation:_:)`` and the other locking functions check
        ///   this limit.
        public init(all resources: some Sequence<Resource>) {
            let names = resources.flatMap(\.names)
            name = names.count == 1 ? .one(names[0]) : .several(names.sorted { $0.lexicographicallyPrecedes($1) })
        }

        /// The resources that are locked together, sorted by their bytes; a single resource returns itself.
        public var all: [Resource] { names.map { Resource(bytes: $0) } }

        var names: [[UInt8]] {
            switch name {
            case .one(let bytes): [bytes]
            case .several(let names): names
            }
        }

        var isSeveral: Bool { if case .several = name { true } else { false } }

        /// Whether the two values have a resource name in common. A task that holds one and requests the other would
        /// deadlock.
        func overlaps(_ other: Resource) -> Bool {
            guard isSeveral || other.isSeveral else { return self == other }
            return other.names.contains { names.contains($0) }
        }

        /// Whether every resource name in `other` is also in this value.
        func includes(_ other: Resource) -> Bool { other.names.allSatisfy { names.contains($0) } }
    }
}

extension Redlock.Resource: ExpressibleByStringLiteral, ExpressibleByStringInterpolation {
    /// Creates a resource from the UTF-8 bytes of a literal.
    public init(stringLiteral value: String) {
        self.init(value)
    }
}

extension Redlock.Resource: ExpressibleByArrayLiteral {
    /// Creates a group of resources that are locked together, as ``init(all:)`` does.
    public init(arrayLiteral resources: Redlock.Resource...) {
        self.init(all: resources)
    }
}

extension Redlock.Resource: CustomStringConvertible {
    /// The name for display. Unprintable bytes appear as `\xNN`, and commas separate several names. A name that looks
    /// like a node URL may contain a password, so only its scheme is shown.
    public var description: String {
        names.map { name in name.nodeScheme.map { "\($0)://…" } ?? name.printable }.joined(separator: ", ")
    }
}

extension Redlock.Configuration {
    /// Returns the keys of several resources, joined into the single key field of a request.
    ///
    /// - Throws: ``RedlockError`` with the code `invalidArgument` if the resources cannot be locked together.
    func listKey(of resources: Resource) throws(RedlockError) -> [UInt8] {
        let names = resources.names
        guard (1...Limits.names).contains(names.count) else {
            throw RedlockError(
                .invalidArgument, "\(names.count) resources were given; expected 1 to \(Limits.names)")
        }
        if let twice = names.indices.dropFirst().first(where: { names[$0] == names[$0 - 1] }) {
            throw RedlockError(
                .invalidArgument, "'\(Resource(bytes: names[twice]))' is listed twice; remove the duplicate")
        }
        return NameList.joined(try resources.all.map(key(of:)))
    }
}
