import RedlockTestSupport
import RedlockText
import Testing

@testable import RedlockIO

@Suite(.throttled(.computation))
struct NodeAddressTests {
    struct Valid: Sendable, CustomTestStringConvertible {
        var url: String
        var endpoint: NodeAddress.Endpoint
        var user: String?
        var password: String?
        var database = 0
        var testDescription: String { url }
    }

    static let valid: [Valid] = [
        Valid(url: "redis://localhost", endpoint: .tcp(host: "localhost", port: 6379)),
        Valid(url: "redis://localhost/", endpoint: .tcp(host: "localhost", port: 6379)),
        Valid(url: "redis://10.0.0.1:7001", endpoint: .tcp(host: "10.0.0.1", port: 7001)),
        Valid(url: "redis://10.0.0.1:1/3", endpoint: .tcp(host: "10.0.0.1", port: 1), database: 3),
        Valid(url: "redis://h:65535/65535", endpoint: .tcp(host: "h", port: 65_535), database: 65_535),
        Valid(url: "REDIS://Node-1.Example.ORG", endpoint: .tcp(host: "node-1.example.org", port: 6379)),
        Valid(url: "valkey://:secret@h/2", endpoint: .tcp(host: "h", port: 6379), password: "secret", database: 2),
        Valid(url: "redis://[::1]", endpoint: .tcp(host: "::1", port: 6379)),
        Valid(url: "redis://[2001:DB8::1]:7001/2", endpoint: .tcp(host: "2001:db8::1", port: 7001), database: 2),
        Valid(url: "redis://[fe80::1%eth0]:7001", endpoint: .tcp(host: "fe80::1%eth0", port: 7001)),
        Valid(url: "redis://:secret@h", endpoint: .tcp(host: "h", port: 6379), password: "secret"),
        Valid(url: "redis://me:secret@h:7001", endpoint: .tcp(host: "h", port: 7001), user: "me", password: "secret"),
        Valid(url: "redis://:se:cret@[::1]:2", endpoint: .tcp(host: "::1", port: 2), password: "se:cret"),
        Valid(url: "redis://:s@cret@h", endpoint: .tcp(host: "h", port: 6379), password: "s@cret"),
        Valid(url: "redis://:s/cret@h/1", endpoint: .tcp(host: "h", port: 6379), password: "s/cret", database: 1),
        Valid(
            url: "redis://m%40e:p%3a%2F%3F%23%25%e2%82%ac@h", endpoint: .tcp(host: "h", port: 6379), user: "m@e",
            password: "p:/?#%€"),
        Valid(url: "unix:///run/redis.sock", endpoint: .unix(path: "/run/redis.sock")),
        Valid(url: "redis+unix:///run/redis.sock", endpoint: .unix(path: "/run/redis.sock")),
        Valid(url: "unix:///run/redis.sock?db=5", endpoint: .unix(path: "/run/redis.sock"), database: 5),
        Valid(
            url: "unix://me:s%20cret@/run/redis.sock?db=1", endpoint: .unix(path: "/run/redis.sock"), user: "me",
            password: "s cret", database: 1),
        Valid(url: "unix:///run/a@b.sock", endpoint: .unix(path: "/run/a@b.sock")),
        Valid(url: "unix:///run/a@b:c.sock", endpoint: .unix(path: "/run/a@b:c.sock")),
        Valid(url: "unix:///run/a:b%40c.sock", endpoint: .unix(path: "/run/a:b@c.sock")),
        Valid(url: "unix:///run/a%20b%3f.sock", endpoint: .unix(path: "/run/a b?.sock")),
        Valid(
            url: "unix:///" + String(repeating: "x", count: 106),
            endpoint: .unix(path: "/" + String(repeating: "x", count: 106))),
    ]

    @Test("valkeys:// is rediss://, and never a connection without TLS")
    func valkeyWithTLS() {
        let address = try? NodeAddress("valkeys://h:1?name=n")
        #expect(address == (try? NodeAddress("rediss://h:1?name=n")))
        #expect((address?.tls != nil) == TLSSettings.isSupported)
        guard !TLSSettings.isSupported else { return }
        let error = #expect(throws: NodeAddress.ParseError.self) { try NodeAddress("valkeys://h") }
        #expect(error?.description.hasSuffix(TLSSettings.missing) == true)
    }

    @Test("Valid URLs are understood", arguments: valid)
    func validURLs(_ valid: Valid) throws {
        let address = try NodeAddress(valid.url)
        #expect(address.endpoint == valid.endpoint)
        #expect(address.user == valid.user)
        #expect(address.password == valid.password)
        #expect(address.database == valid.database)
    }

    @Test(
        "The description of a node is its endpoint, without secrets",
        arguments: [
            ("redis://me:secret@Host:7001/3", "host:7001"),
            ("redis://:secret@[::1]", "[::1]:6379"),
            ("unix://:secret@/run/redis.sock?db=3", "/run/redis.sock"),
        ])
    func description(url: String, description: String) throws {
        #expect(try NodeAddress(url).description == description)
    }

    /// An invalid URL, and the rule that the error must name.
    @Test(
        "An invalid URL is refused with the rule that it breaks",
        arguments: [
            ("", "redis://host[:port]"),
            ("localhost", "redis://host[:port] or unix:///path"),
            ("localhost:6379", "redis://host[:port]"),
            ("redis:/localhost", "redis://host[:port]"),
            ("http://localhost", "unknown scheme"),
            (
                "://localhost",
                "redis://, rediss://, redis+sentinel://, redis+cluster://, unix://, postgres://, mysql:// or etcd://"
            ),
            ("redis://", "the host is missing"),
            ("redis://:7001", "the host is missing"),
            ("redis:///1", "the host is missing"),
            ("redis://[]", "the host is missing"),
            ("redis://h:", "1 to 65535"),
            ("redis://h:0", "1 to 65535"),
            ("redis://h:65536", "1 to 65535"),
            ("redis://h:+1", "1 to 65535"),
            ("redis://h:-1", "1 to 65535"),
            ("redis://h:seven", "1 to 65535"),
            ("redis://[::1]:x", "1 to 65535"),
            ("redis://[::1]7001", "only :port may follow ]"),
            ("redis://[::1", "closing ]"),
            ("redis://::1", "brackets"),
            ("redis://h 1", "cannot contain spaces"),
            ("redis://|", "'|'"),
            ("redis://h\n", "cannot contain spaces or control characters"),
            ("redis://h\u{202e}", "cannot contain spaces or control characters"),
            ("redis://:p#w", "write # as %23"),
            ("redis://:p/w", "/ as %2F"),
            ("redis://:p@w/x", "/ as %2F"),
            ("redis://:p@w:x@", "@ as %40"),
            ("redis://:5%@h", "write a literal % as %25"),
            ("redis://:5%ff@h", "write a literal % as %25"),
            ("unix://:p@/run/a@b", "write @ as %40"),
            ("unix:///:p@/s", "unix://user:password@/path"),
            ("unix:///s\u{1b}?x", "NAME=VALUE"),
            ("redis://h/one", "0 to 65535"),
            ("redis://h/-1", "0 to 65535"),
            ("redis://h/+1", "0 to 65535"),
            ("redis://h/65536", "0 to 65535"),
            ("redis://h/1/", "0 to 65535"),
            ("unix:///a redis://:p@b", "second URL"), ("unix:///s&password=p", "NAME=VALUE"),
            ("redis://h#1", "#"),
            ("unix://run/redis.sock", "absolute"),
            ("unix://", "absolute"),
            ("unix:///s?db=x", "0 to 65535"),
            ("unix:///s%zz", "two hexadecimal digits"),
            ("unix:///s%f", "two hexadecimal digits"),
            ("unix:///s%ff", "not valid UTF-8"),
            ("unix:///s%00", "%00"),
            ("unix:///" + String(repeating: "x", count: 107), "at most 107 bytes"),
        ])
    func invalidURLs(url: String, rule: String) throws {
        let error = try #require(throws: NodeAddress.ParseError.self) { try NodeAddress(url) }
        #expect(error.description.contains(rule))
    }

    /// Every character with a meaning in a URL, unescaped in a password, in every kind of URL and with every other
    /// mistake.
    @Test("no part of a password is shown, whatever else is wrong with its URL")
    func passwordsWithMarks() {
        let marks = [
            "#", "?", "/", "@", "%", ":", "&", "=", "[", "]", " ", "\n", "\u{202e}", ",", "://", "?a=", "#a=", "%4",
        ]
        let passwords = marks.flatMap { ["hunter\($0)secret", "\($0)hunter\($0)secret\($0)"] }
        let beginnings = [
            "redis://:", "redis://me:", "unix://:", "http://me:", "rediss://:", "redis:", "redis://[::1]:",
        ]
        let ends = [
            "@host", "@host:0", "@host:x", "@host/x", "@host?x=1", "@host#", "@ho st", "@[::1", "@::1", "@", "@:1", "",
            "/1",
            ":6379", "@/run/s?x=1", "@run/s",
        ]
        for password in passwords {
            for beginning in beginnings {
                for end in ends {
                    let url = beginning + password + end
                    do throws(NodeAddress.ParseError) { _ = try NodeAddress(url) } catch {
                        let text = error.description
                        #expect(!text.contains("hunter") && !text.contains("secret"), "\(url): \(text)")
                        #expect(text.printable == text)
                    }
                }
            }
        }
    }

    /// The same mistakes and some more, in URLs with credentials.
    @Test(
        "An error never shows a password",
        arguments: [
            "redis://:hunter2", "redis://me:hunter2", "me:hunter2", "redis://me:hunter2/1",
            "me:hunter2@host", "redis:me:hunter2@host", "me:hunter2@redis://host", "http://me:hunter2@host",
            "rediss://me:hunter2@host?host=y", "redis://hunter2@host", "redis://me:hunter2@", "redis://me:hunter2@:1",
            "redis://me:hunter2@host:0", "redis://me:hunter2@host:x", "redis://me:hunter2@[::1",
            "redis://me:hunter2@[::1]x",
            "redis://me:hunter2@::1", "redis://me:hunter2@host/x", "redis://me:hunter2@host?db=x",
            "redis://me:hunter2@host#", "redis://me:hunter2%@host", "redis://me:hunter2%zz@host",
            "redis://me:hunter2%ff@host", "redis://hunter2:@host", "redis://me:hunter2@ho st",
            "redis://me:hunter2@x@host:0", "redis://me:hunter2/x@host:0", "redis://me:hunter2?x@host:0",
            "redis://me:hunter2@\u{301}host:0", "unix://me:hunter2@run/s", "unix://me:hunter2@/s?x",
            "unix://me:hunter2@/s?db=x", "unix://hunter2@/s", "unix://me:hunter2%@/s", "unix://me:hunter2@/s%00",
            "unix:///:hunter2@/s", "unix:///me:hunter2@run/s",
            "unix://me:hunter2@", "unix:///s?passwd=hunter2", "unix:///s?db=0&passwd=hunter2",
            "unix://me@/s?passwd=hunter2", "redis://host?passwd=hunter2", "redis://host/0?db=1&hunter2",
            "http://host?passwd=hunter2", "host?passwd=hunter2", "hunter2", "redis://host?password=a&hunter2-key=b",
        ])
    func passwords(url: String) throws {
        let error = try #require(throws: NodeAddress.ParseError.self) { try NodeAddress(url) }
        #expect(!error.description.contains("hunter2"))
    }
}

#if TLS
extension NodeAddressTests {
    private static func settings(_ change: (inout TLSSettings) -> Void) -> TLSSettings {
        var settings = TLSSettings()
        change(&settings)
        return settings
    }

    @Test(
        "the options of a rediss URL are its settings for TLS",
        arguments: [
            ("rediss://h", settings { _ in }), ("redis://h", nil),
            ("rediss://h?ca=/a.pem", settings { $0.authorities = "/a.pem" }),
            (
                "rediss://:p%3Fw@h:1/2?ca=%2Fa%26b.pem&name=H",
                settings { ($0.authorities, $0.serverName) = ("/a&b.pem", "H") }
            ),
            ("rediss://h?key=k&cert=c", settings { ($0.certificate, $0.key) = ("c", "k") }),
            ("rediss://h?accept-any-certificate=unsafe", settings { $0.acceptsAnyCertificate = true }),
        ])
    func options(url: String, settings: TLSSettings?) throws {
        let address = try NodeAddress(url)
        #expect(address.tls == settings)
        #expect(url.contains(":1/2") == (address.database == 2 && address.password == "p?w"))
    }

    @Test(
        "a wrong option of a rediss URL is refused by its name",
        arguments: [
            ("rediss://h?ca=", "the option ca has no value"), ("rediss://h?ca", "NAME=VALUE"),
            ("rediss://h?ca=%zz", "two hexadecimal digits"), ("rediss://h?cert=c", "must be used together"),
            ("rediss://h?key=k", "must be used together"),
            ("rediss://h?accept-any-certificate=yes", "=unsafe"),
        ])
    func wrongOptions(url: String, rule: String) throws {
        let error = try #require(throws: NodeAddress.ParseError.self) { try NodeAddress(url) }
        #expect(error.description.contains(rule), "\(error)")
    }
}
#endif
