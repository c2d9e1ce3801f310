// A stand-in for the part of Dispatch that this package uses. Only the types matter.
// swift-format-ignore-file: AllPublicDeclarationsHaveDocumentation

public struct DispatchTime {
    public static func now() -> Self { Self() }
}

public enum DispatchTimeoutResult { case success, timedOut }

public final class DispatchGroup: Sendable {
    public init() {}
    public func enter() {}
    public func leave() {}
    public func wait(timeout: DispatchTime) -> DispatchTimeoutResult { .success }
}

public final class DispatchQueue: Sendable {
    public init(label: String) {}
    public func async(execute: @escaping @Sendable () -> Void) {}
    public func sync(execute: () -> Void) {}
    public func suspend() {}
    public func resume() {}
}

public enum DispatchPredicate { case onQueue(DispatchQueue) }

public func dispatchPrecondition(condition: DispatchPredicate) {}
