/// A value that names what is locked: a ``Resource``, a `String`, or an array of them for several resources at once.
///
/// A type of your own can conform, so that the names of its locks are made in one place:
///
/// ```swift
/// struct InvoiceID: ResourceConvertible {
///     let number: Int
///     var lockResource: Resource { "invoice:\(number)" }
/// }
/// ```
public protocol ResourceConvertible {
    /// The resource that is locked for this value.
    var lockResource: Resource { get }
}

extension Resource: ResourceConvertible {
    /// The resource itself.
    public var lockResource: Resource { self }
}

extension String: ResourceConvertible {
    /// The resource whose name is the UTF-8 bytes of the string.
    public var lockResource: Resource { Resource(self) }
}

extension Array: ResourceConvertible where Element: ResourceConvertible {
    /// The elements, locked together: 1 to 32 different resources.
    public var lockResource: Resource { Resource(all: map(\.lockResource)) }
}
