/// Stores a large optional value on the heap, so that it occupies only one word in a type that has many instances or is
/// often copied. Each change allocates, so use this wrapper for values that rarely change.
@propertyWrapper
package enum Boxed<Value: Sendable>: Sendable {
    case empty
    indirect case full(Value)

    package init(wrappedValue: Value?) { self = if let wrappedValue { .full(wrappedValue) } else { .empty } }

    package var wrappedValue: Value? {
        get { if case .full(let value) = self { value } else { nil } }
        set { self = Boxed(wrappedValue: newValue) }
    }
}
