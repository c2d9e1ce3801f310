import RedlockPlatform
import RedlockTestSupport
import Testing

@testable import RedlockIO

@Suite("The addresses that Sentinels and cluster members announce", .throttled(.computation))
struct AnnouncedAddressTests {
    @Test(
        "An unknown host is that of the sender, and a host with a space is refused",
        arguments: [("?", nil), ("", "sender:1"), ("Other", "other:1"), ("a b", nil)] as [(String, String?)])
    func host(announced: String, endpoint: String?) {
        #expect(
            NodeAddress.Endpoint(host: announced, port: "1", from: .tcp(host: "sender", port: 2))?.description
                == endpoint)
    }

    @Test(
        "The certificate of a member without a host name is checked against the URL's host",
        arguments: [
            ("10.0.0.1", nil, "name"), ("fe80::a", nil, "name"), ("member", nil, nil), ("10.0.0.1", "own", "own"),
        ] as [(String, String?, String?)])
    func serverName(member: String, configured: String?, expected: String?) throws {
        var address = try NodeAddress("redis+cluster://name,second")
        address.tls = TLSSettings()
        address.tls?.serverName = configured
        let server = address.server(.tcp(host: member, port: 1))
        #expect(server.tls?.serverName == expected)
        #expect(server.members.count == 1 && server.topology == .single)
    }

    @Test("A Sentinel is not asked to select the primary's database, and has a password of its own")
    func sentinel() throws {
        let address = try NodeAddress("redis+sentinel://:primary@a/main/3?sentinel-password=own")
        #expect(
            address.sentinel(address.endpoint).database == 0 && address.sentinel(address.endpoint).password == "own")
    }

    @Test("A URL lists a limited number of members")
    func limit() {
        let hosts = (0...NodeAddress.mostMembers).map { "host\($0)" }
        #expect((try? NodeAddress("redis+cluster://" + hosts.dropLast().joined(separator: ","))) != nil)
        #expect((try? NodeAddress("redis+cluster://" + hosts.joined(separator: ","))) == nil)
    }
}
