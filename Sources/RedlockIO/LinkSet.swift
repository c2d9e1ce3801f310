package import RedlockCore

/// The links for commands to one node: the one in use, and the dials beside it.
package struct LinkSet<Link: AnyObject> {
    package private(set) var current: Link?
    private var links: [ConnectionID: Link] = [:]

    package init() {}

    package var all: [Link] { Array(links.values) }

    package mutating func add(_ link: Link, as id: ConnectionID) { links[id] = link }

    package mutating func select(_ id: ConnectionID) { current = links[id] }

    package mutating func remove(_ id: ConnectionID) -> Link? {
        let link = links.removeValue(forKey: id)
        if link === current { current = nil }
        return link
    }
}
