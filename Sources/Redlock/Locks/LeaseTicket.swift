internal import RedlockCore
internal import RedlockText

extension Redlock {
    /// A serialized lease that can be passed to another process; see ``Lease/detach()`` and
    /// ``Redlock/adopt(_:autoRenew:)``.
    ///
    /// A ticket is a string without spaces: `redlock1.OWNER.TTL.FENCING.RESOURCE.PREFIX.NODES`. The TTL is in
    /// milliseconds; the resource, the key prefix and a digest of each node's address are in hexadecimal digits.
    ///
    /// Anyone with the ticket and write access to the nodes can end the lease. Only one process at a time can adopt it.
    public struct LeaseTicket: Hashable, Sendable {
        /// The locked resource.
        public let resource: Resource
        /// The TTL of the lease. The TTL restarts when the lease is detached, and again when it is adopted.
        public let ttl: Duration
        /// The fencing token of the lease; nil if the lease has none.
        public let fencingToken: Int64?
        let ownerID: OwnerID
        let origin: TicketOrigin

        /// The key prefix of the client that made the ticket.
        package var keyPrefix: [UInt8] { origin.keyPrefix }

        var key: [UInt8] { keyPrefix + resource.bytes }

        package init(_ lease: Lease) {
            resource = lease.resource
            ttl = Duration(lease.ttl)
            fencingToken = lease.fencingTokenIfAny
            ownerID = lease.ticket?.ownerID ?? lease.state.ownerID
            origin = TicketOrigin(lease.redlock)
        }
    }
}

extension Redlock.LeaseTicket: LosslessStringConvertible {
    private static let mark = "redlock1"

    /// The ticket as a string without spaces.
    public var description: String {
        let milliseconds = Int64(ttl / .milliseconds(1))
        let lease = [
            ownerID.description, String(milliseconds), fencingToken.map(String.init) ?? "-",
            Self.digits(resource.bytes),
        ]
        return ([Self.mark] + lease + [Self.digits(origin.keyPrefix), origin.nodesText]).joined(separator: ".")
    }

    /// Parses a ticket; returns nil if the text is not a valid ticket.
    public init?(_ description: String) {
        let parts = description.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count == 7, parts[0] == Self.mark, let ownerID = OwnerID([UInt8](parts[1].utf8)),
            let milliseconds = Int64(parts[2]), milliseconds > 0,
            .milliseconds(milliseconds) <= Redlock.Configuration.ttlLimits.upperBound,
            let name = Self.bytes(parts[4]), !name.isEmpty
        else { return nil }
        if parts[3] == "-" {
            fencingToken = nil
        } else {
            guard let token = Int64(parts[3]), token > 0 else { return nil }
            fencingToken = token
        }
        guard let keyPrefix = Self.bytes(parts[5]), name.count + keyPrefix.count <= Limits.resourceBytes,
            let origin = TicketOrigin(keyPrefix: keyPrefix, nodesText: parts[6])
        else { return nil }
        self.origin = origin
        self.ownerID = ownerID
        ttl = .milliseconds(milliseconds)
        resource = Resource(bytes: name)
    }

    private static func digits(_ bytes: [UInt8]) -> String { bytes.map(\.hexDigits).joined() }

    private static func bytes(_ digits: Substring) -> [UInt8]? {
        let digits = Array(digits.utf8)
        guard digits.count.isMultiple(of: 2) else { return nil }
        var bytes: [UInt8] = []
        for index in stride(from: 0, to: digits.count, by: 2) {
            guard let byte = UInt8(String(decoding: digits[index...(index + 1)], as: UTF8.self), radix: 16) else {
                return nil
            }
            bytes.append(byte)
        }
        return bytes
    }
}

extension Redlock.LeaseTicket: Codable {
    /// Encodes the ticket as a string.
    public func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(description)
    }

    /// Decodes a ticket from a string.
    public init(from decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        guard let ticket = LeaseTicket(try container.decode(String.self)) else {
            throw DecodingError.dataCorruptedError(in: container, debugDescription: "invalid lease ticket")
        }
        self = ticket
    }
}
