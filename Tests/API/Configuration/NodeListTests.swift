import Redlock
import RedlockTestSupport
import Testing

@Suite("A list of nodes", .throttled(.tasks))
struct NodeListTests {
    @Test(
        "a node list is split at commas or line breaks, and its entries are trimmed",
        arguments: [
            ("a", ["a"]), ("a,b,c", ["a", "b", "c"]), (" a , b ", ["a", "b"]), ("a\n", ["a"]), ("a\r\n", ["a"]),
            ("a,\nb,\nc\n", ["a", "b", "c"]), ("a\nb\nc", ["a", "b", "c"]), ("a\r\nb\r\n", ["a", "b"]),
            ("a,\r\nb\r\n", ["a", "b"]), ("a\tb", ["a", "b"]), ("\n\n a \n\n, b", ["a", "b"]), ("a\n,b", ["a", "b"]),
            ("redis://:x%2Cy@a, unix:///b c", ["redis://:x%2Cy@a", "unix:///b c"]),
            // A comma before a combining mark also separates.
            ("a,\u{301}b", ["a", "\u{301}b"]),
            // Members of one etcd cluster.
            ("etcd://a, b:1,c?ca=x,d", ["etcd://a,b:1,c?ca=x", "d"]),
            ("etcd://a,etcd://b\nc", ["etcd://a", "etcd://b", "c"]),
            ("", []), (" ", []), ("\n", []), (" \t\r\n ", []),
        ])
    func entries(_ list: String, _ entries: [String]) throws {
        #expect(try Redlock.nodes(inList: list) == Redlock.NodeList(entries))
    }

    @Test(
        "a node list with an empty entry is refused, and the error gives the entry's position",
        arguments: [
            ("a,", 2), (",a", 1), ("a,,b", 2), ("a, ,b", 2), ("a,\n,b", 2), ("a,b,\n", 3), ("a\nb,,c", 3), (",", 1),
            (" , ", 1), ("a,\r\n", 2), ("a,b,|c", 3), ("a|b,,c", 3),
        ])
    func emptyEntries(_ list: String, _ number: Int) {
        let error = #expect(throws: RedlockError.self) { try Redlock.nodes(inList: list, named: "NODES") }
        #expect(error?.code == .invalidArgument)
        #expect(error?.message.hasPrefix("entry \(number) of NODES is empty; ") == true, "\(String(describing: error))")
    }

    @Test(
        "a node list with a separator inside a password is refused without revealing the password",
        arguments: [
            ("redis://:left,right@a", 2), ("redis://:left|right@a", 2), ("redis://b,redis://:left\nright@a", 3),
            ("redis://:left,right,x@a", 3),
            ("unix://u:left\tright@/s", 2),
        ])
    func passwords(_ list: String, _ number: Int) {
        let error = #expect(throws: RedlockError.self) { try Redlock.nodes(inList: list, named: "NODES") }
        #expect(error?.message.hasPrefix("entry \(number) of NODES seems to be the rest of a password; ") == true)
        for part in ["left", "right"] { #expect(error?.description.contains(part) == false) }
    }

    @Test("a node list may contain hosts without a URL scheme")
    func hosts() throws {
        #expect(try Redlock.nodes(inList: "u:p@a,b,redis://:p@c,d").urls == ["u:p@a", "b", "redis://:p@c", "d"])
    }

    @Test(
        "a bar separates the old list from the new one",
        arguments: [
            ("a,b|a,c", ["a", "b"], ["a", "c"]), ("a\n|\nb\n", ["a"], ["b"]), ("|a", [], ["a"]), ("a|", ["a"], []),
            ("etcd://a|b", ["etcd://a"], ["b"]),
        ])
    func twoLists(_ list: String, old: [String], new: [String]) throws {
        #expect(try Redlock.nodes(inList: list) == Redlock.NodeList(new, replacing: old))
    }

    @Test("three lists are refused")
    func threeLists() {
        let error = #expect(throws: RedlockError.self) { try Redlock.nodes(inList: "a|b|c", named: "NODES") }
        #expect(error?.message.hasPrefix("NODES has 3 lists") == true)
    }
}
