extension Redlock {
    /// A value that identifies a resource to lock: a ``Resource``, a `String`, or an array of these to lock several
    /// resources at once.
    ///
    /// Conform your own type to this protocol to define its lock names in one place:
    ///
    /// ```swift
    /// struct InvoiceID: Redlock.ResourceConvertible {
    ///     let number: Int
    ///     var lockResource: Redlock.Resource { "invoice:\(number)" }
    /// }
    /// ```
    public protocol ResourceConvertible {
        /// The resource that is locked for this value.
        var lockResource: Resource { get }
    }
}

extension Redlock.Resource: Redlock.ResourceConvertible {
    /// The resource itself.
    public var lockResource: Redlock.Resource { self }
}

extension String: Redlock.ResourceConvertible {
    /// The resource whose name is the UTF-8 bytes of the string.
    public var lockResource: Redlock.Resource { Resource(self) }
}

extension Array: Redlock.ResourceConvertible where Element: Redlock.ResourceConvertible {
    /// A resource that locks all elements together. The array must name 1 to 32 distinct resources.
    public var lockResource: Redlock.Resource { Resource(all: map(\.lockResource)) }
}
