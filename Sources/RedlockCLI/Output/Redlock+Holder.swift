import Redlock
import RedlockAdmin

extension Redlock {
    /// Returns the first of the given resources that is held, and the name of its holder. Ignores holders that do not
    /// use this library.
    func holder(of resource: Resource) async -> (resource: Resource, name: String)? {
        let statuses = try? await statuses(of: resource.all, endingAtQuorum: true)
        let held = statuses?.first { $0.state == .held && $0.owner?.isForeign == false }
        return held.map { ($0.resource, $0.describeHolders(by: \.processName)) }
    }

    /// Adds the holder's name to a `heldByAnother` error. Other errors are returned unchanged.
    func namingHolder(in error: any Error) async -> any Error {
        guard let error = error as? RedlockError, error.code == .heldByAnother, let resource = error.resource,
            let holder = await holder(of: resource)
        else { return error }
        let message = "lock '\(holder.resource)' is held by \(holder.name)"
        return RedlockError(error.code, namingLock: message, resource: resource, votes: error.votes)
    }
}
